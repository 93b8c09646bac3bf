package dbfile

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"slices"
)

// commonPageSize is the page size that is assumed if both meta pages are lost. x86-64 and most other Linux hosts use this size.
const commonPageSize = 4096

// OpenDamaged opens a db that [Open] may refuse. It returns the readable states of the db, newest first: one File for
// each meta page with a readable root page. If no meta page is usable, it searches the file for the newest root page.
// The result is empty if that search fails, too.
//
// Some pages of a state may be missing or belong to another state. Use [File.ReadableRecords] and
// [File.ReadableContent] to read around such damage.
func OpenDamaged(ctx context.Context, r io.ReaderAt, size int64) []*File {
	f := openPages(r, size)

	var states []*File
	for i, m := range f.metas {
		if f.metaErr[i] != nil || m.pageSize != f.meta.pageSize {
			continue
		}

		state := *f
		state.meta = m
		state.meta.pages = min(m.pages, f.meta.pages)
		if state.raftIndex(ctx) > 0 {
			states = append(states, &state)
		}
	}

	if len(states) == 0 {
		return f.searchRoot(ctx)
	}

	slices.SortFunc(states, func(a, b *File) int { return cmp.Compare(b.meta.txid, a.meta.txid) })
	return slices.CompactFunc(states, func(a, b *File) bool { return a.meta.root == b.meta.root })
}

// openPages returns a File from which single pages can be read, even if the meta pages are damaged. Its root page is not set.
func openPages(r io.ReaderAt, size int64) *File {
	f := &File{r: r, dbSize: size}
	_ = f.readMetas() // errors are also recorded in f.metaErr
	pageSize := cmp.Or(f.meta.pageSize, commonPageSize)
	f.meta = meta{pageSize: pageSize, pages: pageID(size / int64(pageSize)), freelist: noFreelist}
	return f
}

// raftIndex returns the consistent index, or 0 if it cannot be read.
func (f *File) raftIndex(ctx context.Context) uint64 {
	var c Content
	if f.ForEach(ctx, bucketMeta, nil, c.addMeta) != nil {
		return 0
	}
	return c.RaftIndex
}

// maxRoots is the maximum number of candidate root pages that searchRoot tries. A real db has few outdated root pages: each
// bbolt commit frees the previous root page, and later commits overwrite the freed page.
const maxRoots = 256

// searchRoot scans the file for the root page with the highest raft index. It returns at most one File.
func (f *File) searchRoot(ctx context.Context) (found []*File) {
	newest := uint64(0)
	tried := 0
	for p := range f.leaves(ctx) {
		if !p.element(0).isBucket {
			continue
		}

		state := *f
		state.meta.root = p.id
		if index := state.raftIndex(ctx); index > newest {
			newest = index
			found = []*File{&state}
		}

		tried++
		if tried == maxRoots {
			break
		}
	}

	return found
}

// A RawRecord is a parsed record together with its raw key and value in the key bucket.
type RawRecord struct {
	Record
	RawKey, RawValue []byte
}

// ReadableRecords iterates over the key bucket in revision order. If a page is damaged or does not match its parent,
// the iterator yields an error instead of the page's records, and continues.
//
// Each record is valid only until the next iteration. If ctx is canceled, the iterator yields ctx's error and stops.
func (f *File) ReadableRecords(ctx context.Context) iter.Seq2[RawRecord, error] {
	return func(yield func(RawRecord, error) bool) {
		w := &tolerantWalk{pageReader: f.newPageReader(ctx), yield: yield}

		where, header, err := f.newWalk(ctx).find(BucketKey)
		switch {
		case err != nil:
		case len(header) < bucketSize:
			err = corrupt(where, "bucket header is too short: %d bytes", len(header))
		case binary.LittleEndian.Uint64(header) != 0:
			err = w.tree(singlePage(pageID(binary.LittleEndian.Uint64(header))), bounds{}, 0)
		default:
			var inline page
			if inline, err = parsePage(where, header[bucketSize:]); err == nil {
				err = w.page(inline, bounds{}, 0)
			}
		}

		if err != nil && !errors.Is(err, errStop) {
			yield(RawRecord{}, err)
		}
	}
}

// tolerantWalk is a walk of the key bucket that continues after damage.
type tolerantWalk struct {
	*pageReader
	yield   func(RawRecord, error) bool
	records []RawRecord // buffer for the records of the current leaf page
}

func (w *tolerantWalk) tree(s span, b bounds, depth int) error {
	id := s.first
	p, err := w.read(s, depth)
	if err != nil {
		return err
	}

	if p.count == 0 {
		return corrupt(id, "empty page")
	}

	// bbolt stores the first key of each child in the parent page (node.spill). A page that was overwritten with other
	// content rarely starts with the same key.
	if b.min != nil && !bytes.Equal(p.element(0).key, b.min) {
		return corrupt(id, "first key does not match the key in the parent page")
	}

	return atPage(id, w.page(p, b, depth))
}

func (w *tolerantWalk) page(p page, b bounds, depth int) error {
	if p.count > 0 {
		// checkBranch also works for a leaf page, whose keys follow the same ordering rules.
		if err := checkBranch(p.id, p, b); err != nil {
			return err
		}
	}

	if p.isLeaf() {
		return w.leaf(p)
	}

	for i := range int(p.count) {
		child := bounds{min: p.element(i).key, max: b.max}
		if i+1 < int(p.count) {
			child.max = p.element(i + 1).key
		}

		switch err := w.tree(p.adjacent(i, w.file.readAhead()), child, depth+1); {
		case err == nil:
		case errors.Is(err, errStop), w.stopReason() != nil:
			return err
		case !w.yield(RawRecord{}, atPage(p.id, err)):
			return errStop
		}
	}
	return nil
}

// leaf yields either all records of a page or none. Damage found in one record may extend into the values of other records.
func (w *tolerantWalk) leaf(p page) error {
	w.records = w.records[:0]
	for i := range int(p.count) {
		r, err := p.record(i)
		if err != nil {
			return err
		}
		w.records = append(w.records, r)
	}

	for _, r := range w.records {
		if !w.yield(r, nil) {
			return errStop
		}
	}
	return nil
}

func (p page) record(i int) (RawRecord, error) {
	e := p.element(i)
	r, err := ParseRecord(e.key, e.value)
	return RawRecord{r, e.key, e.value}, err
}
