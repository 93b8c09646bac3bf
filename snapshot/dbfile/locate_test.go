package dbfile_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// noting remembers the offsets of the pages that are read.
type noting struct {
	io.ReaderAt
	pages map[int64]bool
	size  int64 // of a page
}

func (n *noting) ReadAt(p []byte, off int64) (int, error) {
	for at := off / n.size * n.size; at < off+int64(len(p)); at += n.size {
		n.pages[at] = true
	}
	return n.ReaderAt.ReadAt(p, off)
}

// The newest records can be read from a file that has only the located pages, and those that were read to locate them.
func TestLocateRecords(t *testing.T) {
	m := newMember(t)
	for i := range 3000 {
		m.put("key", bytes.Repeat([]byte{byte(i)}, 300))
	}
	last := m.revision()
	snap := m.Snapshot()
	pageSize := inspect(t, snap).PageSize

	for _, from := range []int64{0, last / 2, last - 20, last} {
		needed := &noting{bytes.NewReader(snap), make(map[int64]bool), pageSize}
		db := must.Get(dbfile.Open(needed, int64(len(snap))))
		must.Do(db.LocateRecords(t.Context(), from, func(offset int64) { needed.pages[offset] = true }))

		part := make([]byte, len(snap))
		for offset := range needed.pages {
			copy(part[offset:offset+pageSize], snap[offset:])
		}

		records := int64(0)
		must.Do(open(t, part).ForEachRecord(t.Context(), from, func(dbfile.Record) error { records++; return nil }))
		if want := last - max(from, 2) + 1; records != want || int64(len(needed.pages)) > 20+records/5 {
			t.Errorf("from %d: %d records in %d pages, want %d", from, records, len(needed.pages), want)
		}
	}
}
