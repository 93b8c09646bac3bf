package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// ErrWhole means that the whole backup must be read, because a partial read has failed or would not be much faster. After a
// failure, the returned error also wraps the cause.
var ErrWhole = errors.New("the whole backup must be read")

// History is a partial local copy of a backup's db. It contains the changes since the last compaction, and needs no
// further access to the store. The copied parts were verified by zstd's frame checksums or by age's authentication. The
// rest of the backup was not checked.
type History struct {
	DB   *dbfile.File
	Read int64 // the number of bytes read from the store

	part *partialCopy
}

// Close frees the temporary file.
func (h *History) Close() error { return h.part.close() }

// OpenHistory reads only the parts of a backup that hold the changes since the last compaction. etcd scatters these
// changes across the db, especially if it has not been defragmented for a long time. The parts are kept in a temporary
// file in spoolDir.
//
// OpenHistory returns [ErrWhole] if the caller should read the whole backup instead. After any other error, a full read
// would fail too.
func (c *Catalog) OpenHistory(ctx context.Context, b *Backup, spoolDir string) (*History, error) {
	ranger, ok := c.Store.(storage.Ranger)
	if !ok || b.Compression != seal.Zstd || len(c.VerifyKeys) > 0 { // verifying a signed backup needs all its bytes
		return nil, ErrWhole
	}

	// If most of the db consists of changes since the last compaction, reading only those changes saves little.
	if b.Revision-b.CompactRevision > b.TotalKeys {
		return nil, ErrWhole
	}

	size := b.DB.Size + dbfile.DigestSize
	key := path.Join(b.prefix, b.Stored.Name)
	p := &partialCopy{stored: &rangeReader{ctx: ctx, store: ranger, key: key, size: b.Stored.Size, budget: b.Stored.Size / 4}}

	var err error
	p.sealed, err = seal.OpenAt(p.stored, b.Stored.Size, size, b.format(), c.Identities)
	if err != nil {
		return nil, p.explain(err)
	}
	p.plain, err = NewSpoolFor(ctx, spoolDir, 0)
	if err != nil {
		return nil, errors.Join(err, p.sealed.Close())
	}
	p.fetched = make([]bool, (size+seal.FrameSize-1)/seal.FrameSize)

	h := &History{part: p}
	err = p.plain.f.Truncate(size)
	if err == nil {
		err = h.open(ctx, size, b.Manifest)
	}
	if err != nil {
		_ = h.Close()
		return nil, p.explain(err)
	}

	h.Read = p.stored.read
	return h, nil
}

func (h *History) open(ctx context.Context, size int64, m *Manifest) (err error) {
	h.DB, err = dbfile.Open(h.part, size)
	if err != nil {
		return err
	}

	wanted := make([]bool, len(h.part.fetched))
	if err := h.DB.LocateRecords(ctx, m.CompactRevision, func(offset int64) { wanted[offset/seal.FrameSize] = true }); err != nil {
		return err
	}
	ranges := h.part.missing(wanted)
	if !isWorthwhile(ranges, h.part.stored.size) {
		return ErrWhole
	}

	// Raise the download limit to the size of the whole object. The planned ranges do not cover all reads: LocateRecords
	// reports only where each large value starts, and the rest of each value must be downloaded too.
	h.part.stored.budget = h.part.stored.size
	for _, r := range ranges {
		if err := h.part.fetch(r); err != nil {
			return err
		}
	}

	return h.readRemainder(ctx, m)
}

// readRemainder fetches the data outside the pages that LocateRecords has found: the rest of large values, and the small bbolt
// buckets. Reading this data early reveals damage and store failures while the caller can still fall back to a full read, which
// diagnoses them.
func (h *History) readRemainder(ctx context.Context, m *Manifest) error {
	content, err := h.DB.Content(ctx)
	if err != nil {
		return err
	}
	last, err := h.DB.LastRevision(ctx)
	if err != nil {
		return err
	}

	if content.CompactRevision != m.CompactRevision || last != m.Revision {
		return fail.Verificationf("the stored db contains revisions %d to %d, but the manifest says %d to %d", content.CompactRevision,
			last, m.CompactRevision, m.Revision)
	}

	return h.DB.ForEachRecord(ctx, m.CompactRevision, func(dbfile.Record) error { return nil })
}

// frameRange is a range of zstd frames that one request reads.
type frameRange struct {
	first, end int64
	from, to   int64 // byte offsets in the stored object
}

const (
	// maxRangeBytes is the largest size of one range request. It limits memory use.
	maxRangeBytes = 8 << 20

	// requestBytes is the overhead of one request, expressed as the bytes that a store could send in the same time.
	requestBytes = 512 << 10
)

// isWorthwhile reports whether reading the ranges takes at most half as long as reading the whole object.
func isWorthwhile(ranges []frameRange, size int64) bool {
	cost := int64(0)
	for _, r := range ranges {
		cost += r.to - r.from + requestBytes
	}
	return cost <= size/2
}

// partialCopy is a local copy of a snapshot whose frames are fetched on demand.
type partialCopy struct {
	stored  *rangeReader
	sealed  *seal.ReaderAt
	plain   *Spool // a sparse file with the decoded frames
	fetched []bool // whether each frame has been fetched
}

// explain returns the root cause of err. It returns [ErrWhole] if a full read may succeed or give a better diagnosis.
func (p *partialCopy) explain(err error) error {
	err = cmp.Or(p.stored.err, err)
	switch {
	case errors.Is(err, ErrWhole), errors.Is(err, seal.ErrNoIdentity): // a damaged header can cause ErrNoIdentity
		return ErrWhole
	case p.stored.ctx.Err() != nil:
		return err
	case p.stored.err != nil, errors.Is(err, seal.ErrDamaged), errors.Is(err, dbfile.ErrCorrupt), errors.Is(err, fail.ErrVerification):
		return fmt.Errorf("%w: %w", ErrWhole, err)
	}

	// Any other error concerns the temporary file or a key's passphrase. Do not return ErrWhole for it: reading the whole
	// backup would not help, and would prompt for the passphrase again.
	return err
}

func (p *partialCopy) close() error { return errors.Join(p.sealed.Close(), p.plain.Close()) }

// missing returns the wanted frames that were not read yet.
func (p *partialCopy) missing(wanted []bool) []frameRange {
	var ranges []frameRange
	for i := range int64(len(wanted)) {
		if !wanted[i] || p.fetched[i] {
			continue
		}

		from, to := p.sealed.Stored(i)
		if last := len(ranges) - 1; last >= 0 && ranges[last].end == i && to-ranges[last].from <= maxRangeBytes {
			ranges[last].end = i + 1
			ranges[last].to = to
			continue
		}
		ranges = append(ranges, frameRange{i, i + 1, from, to})
	}

	return ranges
}

// fetch downloads and decodes a range of frames into the spool.
func (p *partialCopy) fetch(r frameRange) error {
	if err := p.stored.load(r.from, r.to); err != nil {
		return err
	}

	frame := make([]byte, seal.FrameSize)
	for i := r.first; i < r.end; i++ {
		n, err := p.sealed.ReadAt(frame, i*seal.FrameSize)
		if err != nil && err != io.EOF { //nolint:errorlint // a wrapped io.EOF is a failure
			return err
		}

		if _, err := p.plain.meter.Writer(io.NewOffsetWriter(p.plain.f, i*seal.FrameSize)).Write(frame[:n]); err != nil {
			return fmt.Errorf("write spool: %w", err)
		}
		p.fetched[i] = true
	}

	return nil
}

// ReadAt implements [io.ReaderAt]. It is not safe for concurrent use.
func (p *partialCopy) ReadAt(b []byte, off int64) (int, error) {
	for i := off / seal.FrameSize; i < int64(len(p.fetched)) && i*seal.FrameSize < off+int64(len(b)); i++ {
		if p.fetched[i] {
			continue
		}

		from, to := p.sealed.Stored(i)
		if err := p.fetch(frameRange{i, i + 1, from, to}); err != nil {
			return 0, err
		}
	}

	return p.plain.ReadAt(b, off)
}

// rangeReader reads a stored object with range requests, and caches the last response.
type rangeReader struct {
	ctx   context.Context
	store storage.Ranger
	key   string
	size  int64

	window []byte
	at     int64 // the offset of window in the object
	read   int64 // the total number of bytes downloaded

	// budget is the number of bytes that may still be downloaded. Each request also costs requestBytes. Once the budget is
	// used up, reads fail with ErrWhole.
	budget int64

	// err is the error that the store has returned. It is saved here, because the code that decrypts and decompresses the
	// data may not pass it on.
	err error
}

// minReadBytes is the minimum amount that ReadAt requests. It covers an object's header, or the seek table of a 5 GiB db.
const minReadBytes = 64 << 10

func (r *rangeReader) load(from, to int64) error {
	from, to = max(from, 0), min(to, r.size)
	if from >= r.at && to <= r.at+int64(len(r.window)) {
		return nil
	}

	r.budget -= requestBytes + to - from
	if r.budget < 0 {
		r.err = ErrWhole
		return r.err
	}

	window := make([]byte, max(to-from, 0))
	r.err = r.store.ReadRange(r.ctx, r.key, window, from)
	if r.err != nil {
		return r.err
	}

	r.window = window
	r.at = from
	r.read += int64(len(window))
	return nil
}

// ReadAt implements [io.ReaderAt].
func (r *rangeReader) ReadAt(p []byte, off int64) (int, error) {
	if off >= r.size {
		return 0, io.EOF
	}

	end := min(off+int64(len(p)), r.size)
	if off < r.at || end > r.at+int64(len(r.window)) {
		from := min(off, max(r.size-minReadBytes, 0)) // near the end of the object, also prefetch the preceding bytes
		if err := r.load(from, max(end, off+minReadBytes)); err != nil {
			return 0, err
		}
	}

	n := copy(p, r.window[off-r.at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
