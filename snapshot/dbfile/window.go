package dbfile

// Limits for reading ahead. Sibling pages are often adjacent in the file, because bbolt writes them together. Reading
// them in a single call takes half the time.
const (
	readAheadBytes = 64 << 10

	// maxGap is the maximum number of pages between two siblings that are read together. Such a gap holds overflow
	// pages or free pages.
	maxGap = 2
)

// readAhead returns how many pages are read at a time.
func (f *File) readAhead() pageID { return max(readAheadBytes/pageID(f.meta.pageSize), 1) }

// span is a range of pages to read. The first page is needed now, and the rest is read ahead.
type span struct{ first, end pageID }

func singlePage(id pageID) span { return span{id, id + 1} }

func (s span) empty() bool { return s.first >= s.end }

// from returns the part of the span that starts at page id. It returns an empty span if id is outside of s.
func (s span) from(id pageID) span {
	if id < s.first || id >= s.end {
		return span{}
	}
	return span{id, s.end}
}

// adjacent returns a span that starts at child i of a branch page, and includes the later children that closely follow
// it in the file. The page numbers are not validated.
func (p page) adjacent(i int, maxPages pageID) span {
	s := singlePage(p.element(i).child)
	for i++; i < int(p.count); i++ {
		next := p.element(i).child
		if next < s.end || next-s.end > maxGap || next-s.first >= maxPages {
			break
		}
		s.end = next + 1
	}
	return s
}

// window caches consecutive pages of a file in memory.
type window struct {
	first pageID
	data  []byte
}

// from returns the cached bytes starting at page id, or nil if that page is not in the window.
func (w *window) from(id pageID, pageSize int) []byte {
	if id < w.first || id-w.first >= pageID(len(w.data)/pageSize) {
		return nil
	}
	return w.data[int(id-w.first)*pageSize:]
}

// load fills the window with n bytes, starting at page id. Bytes that are already in the window are kept instead of being
// read from the file again. They may already have been validated, and a second read could return different bytes.
func (w *window) load(f *File, id pageID, n int) error {
	size := int(f.meta.pageSize)
	have := w.from(id, size)
	data := w.data[:cap(w.data)]
	if len(data) < n {
		data = make([]byte, n)
	}

	kept := copy(data, have)
	w.first = id
	w.data = data[:n]
	return atPage(id, f.readAt(w.data[kept:], int64(id)*int64(size)+int64(kept)))
}

// readRun returns the first page of s and its overflow pages, after checking that all of
// them exist. They are valid until the next call with the same window.
func (f *File) readRun(s span, w *window) ([]byte, error) {
	id := s.first
	size := int(f.meta.pageSize)
	if id < 2 || id >= f.meta.pages {
		return nil, corruptFile("page number %d is out of range (valid pages: 2 to %d)", id, f.meta.pages-1)
	}

	if w.from(id, size) == nil {
		if err := w.load(f, id, int(min(s.end, f.meta.pages)-id)*size); err != nil {
			return nil, err
		}
	}

	h := parseHeader(w.from(id, size))
	if h.id != id {
		return nil, corrupt(id, "the page header has the wrong page number, %d", h.id)
	}
	if pageID(h.overflow) >= f.meta.pages-id {
		return nil, corrupt(id, "%d overflow pages extend past the end of the file", h.overflow)
	}

	run := (int64(h.overflow) + 1) * int64(size)
	if run > maxRun {
		return nil, corrupt(id, "a page is larger than etcd can write: %d bytes, including overflow pages", run)
	}
	if int64(len(w.from(id, size))) < run {
		if err := w.load(f, id, int(run)); err != nil {
			return nil, err
		}
	}

	return w.from(id, size)[:run], nil
}
