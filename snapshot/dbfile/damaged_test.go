package dbfile_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// examineDamaged reads a file in each way that continues after damage. Records have to be in order, and the work bounded.
func examineDamaged(t *testing.T, db []byte) {
	r := &meter{r: bytes.NewReader(db)}
	for _, state := range dbfile.OpenDamaged(t.Context(), r, int64(len(db))) {
		r.read = 0
		var previous []byte
		for record, err := range state.ReadableRecords(t.Context()) {
			if err != nil {
				continue
			}
			if bytes.Compare(previous, record.RawKey) >= 0 {
				t.Fatalf("record %x follows %x", record.RawKey, previous)
			}
			previous = bytes.Clone(record.RawKey)
		}
		if r.read > 1024*int64(len(db)) {
			t.Errorf("%d bytes were read from a file of %d", r.read, len(db))
		}
	}
	for record := range dbfile.ScanRecords(t.Context(), r, int64(len(db))) {
		if !bytes.Contains(db, slices.Concat(record.RawKey, record.RawValue)) {
			t.Fatalf("record %x is not in the file", record.RawKey)
		}
	}
}

func TestALoopOfPagesEnds(t *testing.T) {
	db := craft(leafOf(1, "key", bucketAt(3)), branchTo("a", 4), branchTo("a", 3))
	f, err := dbfile.Open(bytes.NewReader(db), int64(len(db)))
	if err != nil {
		t.Fatal(err)
	}
	var errs []error
	for _, err := range f.ReadableRecords(t.Context()) {
		errs = append(errs, err)
	}
	if len(errs) != 1 || !errors.Is(errs[0], dbfile.ErrCorrupt) {
		t.Errorf("got %v", errs)
	}
}
