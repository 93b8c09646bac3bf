package dbfile

import (
	"context"
	"errors"
	"io"
	"iter"
)

// ScanRecords iterates over the records in all leaf pages of a db, in file order. It works without an intact tree. It
// also reads free pages, so a record can occur several times, or may have been compacted long ago.
//
// Each record is valid only until the next iteration. The iteration stops when ctx is canceled.
func ScanRecords(ctx context.Context, r io.ReaderAt, size int64) iter.Seq[RawRecord] {
	return func(yield func(RawRecord) bool) {
		for p := range openPages(r, size).leaves(ctx) {
			for i := range int(p.count) {
				record, err := p.record(i)
				// Skip this record if the next record is damaged, because the damage may start in this record's value.
				if err == nil && i+1 < int(p.count) {
					_, err = p.record(i + 1)
				}

				if err == nil && !yield(record) {
					return
				}
			}
		}
	}
}

// leaves iterates over all leaf pages that have elements.
func (f *File) leaves(ctx context.Context) iter.Seq[page] {
	return func(yield func(page) bool) {
		r := f.newPageReader(ctx)
		for id := pageID(2); id < f.meta.pages && r.stopReason() == nil; id++ {
			p, err := r.read(span{id, id + f.readAhead()}, 0)
			hasEntries := err == nil && p.isLeaf() && p.count > 0
			if hasEntries && !yield(p) {
				return
			}
		}
	}
}

// maxPasses limits the bytes that one iteration reads from a damaged file, as a multiple of the file size. Only pages
// that are crafted to form cycles or to overlap exceed the limit.
const maxPasses = 8

// pageReader reads pages that may be referenced more than once.
type pageReader struct {
	ctx     context.Context
	file    *File
	left    int64 // bytes that may still be read
	windows [maxDepth]window
}

func (f *File) newPageReader(ctx context.Context) *pageReader {
	return &pageReader{ctx: ctx, file: f, left: maxPasses * f.dbSize}
}

// stopReason returns an error if reading must stop, because the byte budget is used up or the context is canceled.
func (r *pageReader) stopReason() error {
	if r.left < 0 {
		return corruptFile("the db's pages overlap or form a cycle")
	}
	return r.ctx.Err()
}

// read returns the first page of s, which is valid until the next read at the same depth.
func (r *pageReader) read(s span, depth int) (page, error) {
	id := s.first
	if err := r.stopReason(); err != nil {
		return page{}, err
	}
	if depth >= maxDepth {
		return page{}, corrupt(id, "tree deeper than %d levels", maxDepth)
	}

	w := &r.windows[depth]
	data, err := r.file.readRun(s, w)
	// After an I/O error, retry without read-ahead. The bad disk sector may belong to another page.
	if err != nil && !errors.Is(err, ErrCorrupt) {
		w.data = w.data[:0]
		data, err = r.file.readRun(singlePage(id), new(window))
	}
	r.left -= max(int64(len(data)), int64(r.file.meta.pageSize))
	if err != nil {
		return page{}, err
	}

	p, err := parsePage(id, data)
	// The page may be an old page that bbolt has freed. bbolt may since have reused its overflow pages for other content,
	// so reject the page if an overflow page has a page header of its own.
	for i := range pageID(p.overflow) {
		h := parseHeader(data[(i+1)*pageID(r.file.meta.pageSize):])
		isTreePage := h.flags == flagLeaf || h.flags == flagBranch
		if h.id == id+i+1 && isTreePage && h.count > 0 {
			return page{}, corrupt(id, "overflow page %d is also used as a separate page", h.id)
		}
	}

	return p, err
}
