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

// ErrWhole means that all of a backup has to be read, because a part of it would save too little or cannot be read. In the
// second case, another error says why.
var ErrWhole = errors.New("the whole backup must be read")

// History is the db of a backup of which only the parts were read that have the changes since its newest compaction. What
// was read is unchanged since it was stored, by the checksums of its frames or by the authentication of age. Nothing is
// known of the rest. The store is not needed any more.
type History struct {
	DB   *dbfile.File
	Read int64 // stored bytes

	part *part
}

// Close frees the temporary file.
func (h *History) Close() error { return h.part.close() }

// OpenHistory opens the end of a backup. etcd spreads it over the db, and most over one that was not defragmented for long.
// If everything should be read instead, the error is [ErrWhole]; after any other error, that would fail, too. spoolDir is for
// a temporary file that is as large as the parts that are read.
func (c *Catalog) OpenHistory(ctx context.Context, b *Backup, spoolDir string) (*History, error) {
	ranger, ok := c.Store.(storage.Ranger)
	if !ok || b.Compression != seal.Zstd || len(c.VerifyKeys) > 0 { // a signature is for all bytes
		return nil, ErrWhole
	}
	if b.Revision-b.CompactRevision > b.TotalKeys { // most of the db is history
		return nil, ErrWhole
	}
	size := b.DB.Size + dbfile.DigestSize
	p := &part{stored: &remote{ctx: ctx, store: ranger, key: path.Join(b.prefix, b.Stored.Name), size: b.Stored.Size, budget: b.Stored.Size / 4}}
	var err error
	if p.sealed, err = seal.OpenAt(p.stored, b.Stored.Size, size, b.format(), c.Identities); err != nil {
		return nil, p.explain(err)
	}
	if p.plain, err = NewSpoolFor(ctx, spoolDir, 0); err != nil {
		return nil, errors.Join(err, p.sealed.Close())
	}
	p.read = make([]bool, (size+seal.FrameSize-1)/seal.FrameSize)
	h := &History{part: p}
	if err = p.plain.f.Truncate(size); err == nil {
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
	if h.DB, err = dbfile.Open(h.part, size); err != nil {
		return err
	}
	wanted := make([]bool, len(h.part.read))
	if err := h.DB.LocateRecords(ctx, m.CompactRevision, func(offset int64) { wanted[offset/seal.FrameSize] = true }); err != nil {
		return err
	}
	runs := h.part.missing(wanted)
	if !worthwhile(runs, h.part.stored.size) {
		return ErrWhole
	}
	h.part.stored.budget = h.part.stored.size // large values, of which only the beginning was located, can need more
	for _, r := range runs {
		if err := h.part.fetch(r); err != nil {
			return err
		}
	}
	return h.complete(ctx, m)
}

// complete reads what the located pages do not have: the rest of large values, and the small buckets. Whoever uses the
// history then meets no damage and no fault of the store, which only reading everything could explain.
func (h *History) complete(ctx context.Context, m *Manifest) error {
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

// run is a range of frames that one request reads.
type run struct {
	first, end int64
	from, to   int64 // stored bytes
}

const (
	// maxRunBytes limits the memory for a request.
	maxRunBytes = 8 << 20

	// requestBytes is how much a store sends in the time that a request takes.
	requestBytes = 512 << 10
)

// worthwhile reports whether the runs take at most half of the time that the whole object takes.
func worthwhile(runs []run, size int64) bool {
	cost := int64(0)
	for _, r := range runs {
		cost += r.to - r.from + requestBytes
	}
	return cost <= size/2
}

// part is a local copy of a snapshot that has only the frames that were needed so far.
type part struct {
	stored *remote
	sealed *seal.ReaderAt
	plain  *Spool // with holes
	read   []bool // frames in plain
}

// explain returns the cause of an error, as [ErrWhole] if reading everything helps or says more.
func (p *part) explain(err error) error {
	err = cmp.Or(p.stored.err, err)
	switch {
	case errors.Is(err, ErrWhole), errors.Is(err, seal.ErrNoIdentity): // which a damaged header can cause
		return ErrWhole
	case p.stored.ctx.Err() != nil:
		return err
	case p.stored.err != nil, errors.Is(err, seal.ErrDamaged), errors.Is(err, dbfile.ErrCorrupt), errors.Is(err, fail.ErrVerification):
		return fmt.Errorf("%w: %w", ErrWhole, err)
	}
	return err // of the spool, or about a passphrase, which would be asked for again
}

func (p *part) close() error { return errors.Join(p.sealed.Close(), p.plain.Close()) }

// missing returns the wanted frames that were not read yet.
func (p *part) missing(wanted []bool) []run {
	var runs []run
	for i := range int64(len(wanted)) {
		if !wanted[i] || p.read[i] {
			continue
		}
		from, to := p.sealed.Stored(i)
		if last := len(runs) - 1; last >= 0 && runs[last].end == i && to-runs[last].from <= maxRunBytes {
			runs[last].end, runs[last].to = i+1, to
			continue
		}
		runs = append(runs, run{i, i + 1, from, to})
	}
	return runs
}

// fetch copies frames into plain.
func (p *part) fetch(r run) error {
	if err := p.stored.load(r.from, r.to); err != nil {
		return err
	}
	frame := make([]byte, seal.FrameSize)
	for i := r.first; i < r.end; i++ {
		n, err := p.sealed.ReadAt(frame, i*seal.FrameSize)
		if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is a failure
			return err
		}
		if _, err := p.plain.meter.Writer(io.NewOffsetWriter(p.plain.f, i*seal.FrameSize)).Write(frame[:n]); err != nil {
			return fmt.Errorf("write spool: %w", err)
		}
		p.read[i] = true
	}
	return nil
}

// ReadAt implements [io.ReaderAt] for one goroutine.
func (p *part) ReadAt(b []byte, off int64) (int, error) {
	for i := off / seal.FrameSize; i < int64(len(p.read)) && i*seal.FrameSize < off+int64(len(b)); i++ {
		if p.read[i] {
			continue
		}
		from, to := p.sealed.Stored(i)
		if err := p.fetch(run{i, i + 1, from, to}); err != nil {
			return 0, err
		}
	}
	return p.plain.ReadAt(b, off)
}

// remote reads a stored object, and keeps the bytes of the last request.
type remote struct {
	ctx   context.Context
	store storage.Ranger
	key   string
	size  int64

	window []byte
	at     int64 // offset of window
	read   int64 // bytes
	budget int64 // bytes that can be sent in the time that is left; then all of the object is read
	err    error // of the store; the layers above may hide it
}

// aheadBytes is enough for the header of an object, and for the seek table of a db of 5 GiB.
const aheadBytes = 64 << 10

func (r *remote) load(from, to int64) error {
	from, to = max(from, 0), min(to, r.size)
	if from >= r.at && to <= r.at+int64(len(r.window)) {
		return nil
	}
	if r.budget -= requestBytes + to - from; r.budget < 0 {
		r.err = ErrWhole
		return r.err
	}
	window := make([]byte, max(to-from, 0))
	if r.err = r.store.ReadRange(r.ctx, r.key, window, from); r.err != nil {
		return r.err
	}
	r.window, r.at, r.read = window, from, r.read+int64(len(window))
	return nil
}

// ReadAt implements [io.ReaderAt].
func (r *remote) ReadAt(p []byte, off int64) (int, error) {
	if off >= r.size {
		return 0, io.EOF
	}
	end := min(off+int64(len(p)), r.size)
	if off < r.at || end > r.at+int64(len(r.window)) {
		from := min(off, max(r.size-aheadBytes, 0)) // near the end, there is more to read before it
		if err := r.load(from, max(end, off+aheadBytes)); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.window[off-r.at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
