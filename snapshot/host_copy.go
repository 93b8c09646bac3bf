package snapshot

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// hostCopy describes a copy of the db file of a member on this host. Except for its free pages, the copy is identical to the
// snapshot that the member would have sent over the network.
type hostCopy struct {
	streamSummary

	// file writes the copy to the spool and hashes it. It is nil until the size of the db is known.
	file *dbcopy.File

	// proof holds the bytes that the member streamed after the file was copied. They start at offset headSize of the db.
	// [hostCopy.compare] checks the copy against them.
	proof []byte

	checksum    io.Writer // see [save.startChecksum]
	skipsDigest bool      // the copy gets a checksum, but no SHA-256
}

const (
	// headSize is the number of bytes at the start of the copy that are taken from the member's snapshot stream instead of the
	// db file. These bytes include bbolt's two meta pages, even at the largest page size. The db file's own meta pages cannot
	// be used, because they describe newer transactions. The member generates the right meta pages for each snapshot.
	headSize = 2 * 64 << 10

	// copyStall is how long copying the db file may make no progress. It is shorter than the stall timeout of a snapshot
	// stream, because writes to etcd may be blocked until the copy ends.
	copyStall = 10 * time.Second
)

var (
	errCopyTimeout = fmt.Errorf("the copy took more than %s", pauseLimit)
	errTooSlow     = fmt.Errorf("the disk is too slow to copy the db within %s", pauseLimit)
)

const (
	// paceCheck is the delay after which the speed of copying a large db is checked. A copy that would take too long is
	// aborted at this point, so that a slow disk wastes little time.
	paceCheck = 3 * time.Second

	largeDB = 2 << 30 // in bytes
)

// fill copies the member's db file to the spool. Meanwhile it holds a [pausedSnapshot], which keeps the member from overwriting
// the pages. The copy is valid only if it passes verification and [hostCopy.compare]. The caller must call [hostCopy.stop].
func (c *hostCopy) fill(ctx context.Context, m *Member, spool *Spool, stall time.Duration, progress func(done, total int64)) error {
	// Hashing the copy continues after the snapshot stream is closed, so it uses a context without the pauseLimit timeout.
	hashCtx := ctx
	ctx, cancel := context.WithTimeoutCause(ctx, pauseLimit, errCopyTimeout)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(stall, func() { giveUp(ErrStalled) })
	defer watchdog.Stop()

	paused, err := m.pauseSnapshot(ctx)
	if err != nil {
		return err
	}
	defer paused.release()

	head := make([]byte, headSize)
	if _, err := io.ReadFull(paused, head); err != nil {
		return streamError(ctx, m, err)
	}

	size := headSize + paused.unread()
	c.size = size + dbfile.DigestSize
	c.file = spool.hashingWriter(hashCtx, c.size)
	c.file.Tee = c.checksum
	c.file.OnlyTee = c.skipsDigest

	var copied atomic.Int64
	pace := time.AfterFunc(paceCheck, func() {
		if size >= largeDB && copied.Load() < size/int64(pauseLimit/paceCheck) {
			giveUp(errTooSlow)
		}
	})
	defer pace.Stop()

	err = copyDBFile(ctx, c.file, m.onHost.DB, head, size, func(done, _ int64) {
		watchdog.Reset(stall)
		copied.Store(done)
		progress(done, c.size)
	})
	if err != nil {
		return spool.explain(err)
	}

	// Prove that the member kept the snapshot's read transaction open while the file was being copied. The member ends that
	// transaction only after it has sent the last byte of the stream. A paused stream always buffers fewer than maxUnread
	// bytes. So if another maxUnread bytes can be read now, the member cannot have sent the last byte during the copy.
	c.proof = make([]byte, maxUnread)
	if _, err := io.ReadFull(paused, c.proof); err != nil {
		return streamError(ctx, m, err)
	}
	return nil
}

// stop ends all work on the spool.
func (c *hostCopy) stop() {
	if c.file != nil {
		c.file.Stop()
	}
}

// copyDBFile writes a copy of the db to w. The first bytes come from head, which holds the start of the member's snapshot
// stream. The rest comes from the named db file.
//
// Call copyDBFile only after the snapshot stream has started. If the file were opened earlier, a defragmentation could
// replace it before the stream starts.
func copyDBFile(ctx context.Context, w io.Writer, name string, head []byte, size int64, progress func(done, total int64)) error {
	db, err := os.Open(name)
	if err != nil {
		return err
	}
	defer db.Close()

	if err := checkNotOlder(db, head); err != nil {
		return err
	}

	if _, err := w.Write(head); err != nil {
		return err
	}
	return dbcopy.Copy(ctx, w, db, headSize, size, progress)
}

// checkNotOlder returns an error if the newest transaction in the db file is older than the snapshot's transaction.
// head holds the first bytes of the snapshot.
func checkNotOlder(db *os.File, head []byte) error {
	snapshotTx, err := dbfile.Transaction(bytes.NewReader(head))
	if err != nil {
		return err
	}

	newest, err := dbfile.Transaction(db)
	if err == nil && newest < snapshotTx {
		err = fmt.Errorf(
			"the db file is an old copy: it ends at transaction %d, but the member had already reached transaction %d when the snapshot began",
			newest, snapshotTx)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", db.Name(), err)
	}
	return nil
}

// appendTrailer waits until the whole copy is hashed, and appends the digest trailer.
func (c *hostCopy) appendTrailer() (err error) {
	c.digest, err = c.file.Digest()
	if err != nil {
		return err
	}
	_, err = io.MultiWriter(c.checksum, c.file).Write(c.digest[:])
	return err
}

// compare checks the copied db against c.proof, the pages that the member sent after the file was copied. It skips free pages,
// which the member may have reused.
func (c *hostCopy) compare(copied io.ReaderAt, v *Verification) error {
	page := make([]byte, v.Report.PageSize)
	id := headSize / v.Report.PageSize

	for sent := range slices.Chunk(c.proof, len(page)) {
		if _, err := copied.ReadAt(page, id*v.Report.PageSize); err != nil {
			return err
		}
		if v.Report.InUse(id) && !bytes.Equal(page, sent) {
			return fmt.Errorf("page %d of the db file differs from the member's snapshot", id)
		}
		id++
	}
	return nil
}
