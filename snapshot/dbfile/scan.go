package dbfile

import (
	"context"
	"errors"
	"io"
	"iter"
)

// ScanRecords iterates over the records in all leaf pages of a db, in the order of the file, and needs no tree. Free pages are among them, so a
// record can occur several times, and may have been compacted long ago. A record is valid until the next one. The iteration ends with ctx.
func ScanRecords(ctx context.Context, r io.ReaderAt, size int64) iter.Seq[RawRecord] {
	return func(yield func(RawRecord) bool) {
		for p := range openPages(r, size).leaves(ctx) {
			for i := range int(p.count) {
				record, err := p.record(i)
				if err == nil && i+1 < int(p.count) { // damage of the next record can begin in this value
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
		for id := pageID(2); id < f.meta.pages && r.ended() == nil; id++ {
			p, err := r.read(span{id, id + f.readAhead()}, 0)
			if err == nil && p.isLeaf() && p.count > 0 && !yield(p) {
				return
			}
		}
	}
}

// maxPasses is how many times the size of a damaged file may be read in one iteration. Only pages that are made to loop or to overlap take more.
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

// ended returns why no more pages are read, or nil.
func (r *pageReader) ended() error {
	if r.left < 0 {
		return corruptFile("the db's pages overlap or form a cycle")
	}
	return r.ctx.Err()
}

// read returns the first page of s, which is valid until the next read at the same depth.
func (r *pageReader) read(s span, depth int) (page, error) {
	id := s.first
	if err := r.ended(); err != nil {
		return page{}, err
	}
	if depth >= maxDepth {
		return page{}, corrupt(id, "tree deeper than %d levels", maxDepth)
	}
	w := &r.windows[depth]
	data, err := r.file.readRun(s, w)
	if err != nil && !errors.Is(err, ErrCorrupt) { // a bad sector of the disk may be in another page
		w.data = w.data[:0]
		data, err = r.file.readRun(alone(id), new(window))
	}
	r.left -= max(int64(len(data)), int64(r.file.meta.pageSize))
	if err != nil {
		return page{}, err
	}
	p, err := parsePage(id, data)
	for i := range pageID(p.overflow) { // the overflow pages of a free page may have been used again
		if h := parseHeader(data[(i+1)*pageID(r.file.meta.pageSize):]); h.id == id+i+1 && (h.flags == flagLeaf || h.flags == flagBranch) && h.count > 0 {
			return page{}, corrupt(id, "overflow page %d is also used as a separate page", h.id)
		}
	}
	return p, err
}
