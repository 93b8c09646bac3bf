package salvage

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/salvage"
)

// malformed returns a db in which the value of a record does not parse. Its pages are valid.
func malformed(db []byte, kv *mvccpb.KeyValue) []byte {
	value := bytes.Clone(kv.Value)
	clear(value[4:60])
	return bytes.ReplaceAll(db, kv.Value, value)
}

// leavesOutADoubtfulValue has no second copy of a malformed object.
func (c *crash) leavesOutADoubtfulValue(t *testing.T) {
	dir, key := c.with(t, disk{dbFile: malformed(c.disks[0][dbFile], c.oldest())}), string(c.oldest().Key)
	file := filepath.Join(t.TempDir(), "salvaged.db")
	prints(t, 10, "restore salvage -w json "+dir, `"complete":false`, `"verdict":"partial"`, `"doubtful":\["`+key)
	prints(t, 10, "restore "+dir+" --data-dir="+t.TempDir(), key, "etcdha restore salvage "+dir+" --accept-missing --out salvaged.db")
	prints(t, 0, "snapshot inspect "+dir, "omitting values that look damaged", key)

	plan, err := salvage.Open(t.Context(), salvage.Options{Dirs: []string{dir}})
	expect.NoError(t, err)
	if plan.Members[0].Err() == nil {
		t.Error("recover and member join would start etcd with the directory")
	}
	expect.NoError(t, plan.Close())

	_, stderr, _ := e2etest.Etcdha(t, "restore", "salvage", dir, "--out", file)
	line := regexp.MustCompile(`restore salvage .* --accept-missing .*`).FindString(stderr)
	prints(t, 0, line, "1 object cannot be recovered", "All acknowledged writes to the other keys can be recovered", "left out:\n  "+key)
	client, _ := e2etest.RestoreAndServe(t, t.TempDir(), "restore", file)
	served := e2etest.AllKeys(t, client)
	for name, kv := range c.stateAt(c.revision()) {
		value, exists := served[name]
		expect.Equal(t, name+" exists", exists, kv.Version > 0 && name != key)
		if exists && value != string(kv.Value) {
			t.Errorf("%s: got %.40q, want %.40q", name, value, kv.Value)
		}
	}
}

// leavesItOutOfAPartialResult has also lost the page of another object.
func (c *crash) leavesItOutOfAPartialResult(t *testing.T) {
	db, file := c.withoutOldest(), filepath.Join(t.TempDir(), "salvaged.db")
	kv := c.changes[slices.IndexFunc(c.changes, func(kv *mvccpb.KeyValue) bool {
		isLive := c.current[string(kv.Key)] == kv.ModRevision && kv.Lease == 0
		return isLive && kv.ModRevision > c.oldest().ModRevision+180 && len(kv.Value) > 200
	})]
	prints(t, 0, "restore salvage --accept-missing --out="+file+" "+c.with(t, disk{dbFile: malformed(db, kv)}),
		"Revisions are missing", "left out:\n  "+string(kv.Key))
	if e2etest.KeysIn(t, file)[string(kv.Key)] {
		t.Errorf("%s is in the snapshot", kv.Key)
	}
}

// replacesADoubtfulValue has a second copy, or a later write in the WAL.
func (c *crash) replacesADoubtfulValue(t *testing.T) {
	db, file := malformed(c.disks[0][dbFile], c.oldest()), filepath.Join(t.TempDir(), "salvaged.db")
	for _, sources := range []string{
		c.with(t, disk{dbFile: db}) + " --store=" + c.store + " --dry-run",
		c.with(t, disk{dbFile: db, "snap/0000000000000001.snap.db": c.disks[0][dbFile]}),
	} {
		prints(t, 0, "restore salvage --out="+file+" "+sources, everyWrite)
	}
	prints(t, 0, "snapshot status "+file, fmt.Sprintf("%08x", c.hash.Hash))

	before := c.stateAt(c.revision() - 100) // the first of the earlier dbs is older
	rewritten := c.changes[slices.IndexFunc(c.changes, func(kv *mvccpb.KeyValue) bool {
		return before[string(kv.Key)] == kv && c.current[string(kv.Key)] > kv.ModRevision && len(kv.Value) > 200
	})]
	prints(t, 0, "restore salvage --dry-run "+c.with(t, disk{dbFile: malformed(c.earlier[0][0][dbFile], rewritten)}), everyWrite)
}

// admitsASingleCopy has values that are older than the WAL.
func (c *crash) admitsASingleCopy(t *testing.T) {
	const but = `can be recovered, but \d+ values could not be compared with a second copy`
	prints(t, 0, "restore salvage "+c.with(t, nil), "Every acknowledged write "+but)
	prints(t, 0, "restore salvage "+c.with(t, disk{c.disks[0].newest("wal"): nil}), `Everything up to revision \d+ `+but)
	prints(t, 0, "restore salvage "+c.with(t, nil)+" "+disk{"s": c.backups[1]}.writeTo(t, t.TempDir())+"/member/s", everyWrite+": ")
}
