package dbfile

import "io"

// Transaction returns the id of the newest bbolt transaction in the db that r reads. Transaction ids only increase. It
// reads only the two meta pages, which a running member updates one at a time.
func Transaction(r io.ReaderAt) (uint64, error) {
	f := &File{r: r, dbSize: 2 * maxPageSize}
	err := f.readMetas()
	return f.meta.txid, err
}

// InUse reports whether a page holds data. The content of unused pages is meaningless.
func (r *Report) InUse(page int64) bool { return r.reached.has(pageID(page)) }

// ZeroFreePages overwrites with zeros the bytes of p that belong to free pages. p holds bytes of the inspected file, starting at
// offset off. The meta pages, a stored freelist, and everything after the last page stay as they are.
func (r *Report) ZeroFreePages(p []byte, off int64) {
	end := min(off+int64(len(p)), r.TotalSize)

	for page := max(off/r.PageSize, 2); page*r.PageSize < end; page++ {
		if !r.InUse(page) {
			from := max(page*r.PageSize, off)
			to := min((page+1)*r.PageSize, end)
			clear(p[from-off : to-off])
		}
	}
}
