package restore_test

import (
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/testing/must"
)

// A restore does not search for the free pages of the db. etcd has to find all of them when it starts;
// otherwise the db would grow.
func TestFreePagesAreFoundAfterARestore(t *testing.T) {
	good := newSnapshot(t)
	o := options(filepath.Join(t.TempDir(), "data"), oneMember)
	free := mustRestore(t, good, o).Report.FreePages
	if free == 0 {
		t.Fatal("the snapshot has no free pages")
	}
	db := must.Get(bolt.Open(filepath.Join(o.DataDir, "member", "snap", "db"), 0o600, &bolt.Options{NoFreelistSync: true}))
	defer db.Close()
	must.Do(db.View(func(tx *bolt.Tx) error {
		for err := range tx.Check() {
			t.Error(err)
		}
		return nil
	}))
	if found := int64(db.Stats().FreePageN); found < free {
		t.Errorf("bbolt finds %d free pages, the snapshot had %d", found, free)
	}
}
