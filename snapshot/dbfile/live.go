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
