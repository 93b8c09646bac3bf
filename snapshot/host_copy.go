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

// hostCopy describes a copy of the db file of a member on this host. The copy has the bytes
// that the member would have streamed, except in free pages.
type hostCopy struct {
	streamed
	file  *dbcopy.File // nil until the size is known
	proof []byte       // what the member sent after the copy: the db from headSize on

	checksum io.Writer // see [save.startChecksum]
}

const (
	// headSize is two pages of the largest size. The first two are the meta pages, which the
	// member makes for each snapshot. Those in the file belong to newer transactions.
	headSize = 2 * 64 << 10
	// copyStall is the longest time that a copy may make no progress. It is less than that of
	// a stream, because writers can be waiting for the copy.
	copyStall = 10 * time.Second
)

var (
	errHeldTooLong = fmt.Errorf("the copy took more than %s", holdLimit)
	errTooSlow     = fmt.Errorf("the disk is too slow to copy the db within %s", holdLimit)
)

const (
	// paceCheck is when the copy of a large db ends if it will take too long, so that a save
	// from a slow disk loses little time.
	paceCheck = 3 * time.Second
	largeDB   = 2 << 30 // bytes
)

// fill copies the db file of the member to the spool while a held snapshot keeps its pages. The copy is
// good only if it can be verified and [hostCopy.compare] agrees. The caller must call [hostCopy.stop].
func (c *hostCopy) fill(ctx context.Context, m *Member, spool *Spool, stall time.Duration, progress func(done, total int64)) error {
	hashing := ctx // goes on after the pages are released
	ctx, cancel := context.WithTimeoutCause(ctx, holdLimit, errHeldTooLong)
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(stall, func() { giveUp(ErrStalled) })
	defer watchdog.Stop()

	held, err := m.hold(ctx)
	if err != nil {
		return err
	}
	defer held.release()
	head := make([]byte, headSize)
	if _, err := io.ReadFull(held, head); err != nil {
		return streamError(ctx, m, err)
	}
	size := headSize + held.unread()
	c.size = size + dbfile.DigestSize
	c.file = spool.hashed(hashing, c.size)
	c.file.Tee = c.checksum
	var copied atomic.Int64
	pace := time.AfterFunc(paceCheck, func() {
		if size >= largeDB && copied.Load() < size/int64(holdLimit/paceCheck) {
			giveUp(errTooSlow)
		}
	})
	defer pace.Stop()
	err = copyHeld(ctx, c.file, m.onHost.DB, head, size, func(done, _ int64) {
		watchdog.Reset(stall)
		copied.Store(done)
		progress(done, c.size)
	})
	if err != nil {
		return spool.explain(err)
	}
	// The transaction stood until here if the member goes on to send more than it can have
	// sent before.
	c.proof = make([]byte, maxUnread)
	if _, err := io.ReadFull(held, c.proof); err != nil {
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

// copyHeld writes head and the rest of the db file to w. The file is opened only now, since a
// defragmentation before the snapshot has replaced it.
func copyHeld(ctx context.Context, w io.Writer, name string, head []byte, size int64, progress func(done, total int64)) error {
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

// checkNotOlder returns an error if the db file ends before the transaction of the snapshot
// that begins with head.
func checkNotOlder(db *os.File, head []byte) error {
	held, err := dbfile.Transaction(bytes.NewReader(head))
	if err != nil {
		return err
	}
	newest, err := dbfile.Transaction(db)
	if err == nil && newest < held {
		err = fmt.Errorf("the db file is an old copy: it ends at transaction %d, but the member had already reached "+
			"transaction %d when the snapshot began", newest, held)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", db.Name(), err)
	}
	return nil
}

// seal appends the digest trailer to the copy, as soon as all of it is hashed.
func (c *hostCopy) seal() (err error) {
	if c.digest, err = c.file.Digest(); err != nil {
		return err
	}
	_, err = io.MultiWriter(c.checksum, c.file).Write(c.digest[:])
	return err
}

// compare checks that the copy has the pages that the member sent after it. Free pages can
// differ, since the member writes new ones there.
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
