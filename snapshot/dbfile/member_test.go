package dbfile_test

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var nop = zap.NewNop()

// member is the storage of a member.
type member struct{ *dbtest.DB }

func newMember(t testing.TB) *member { return openMember(t, filepath.Join(t.TempDir(), "db")) }

// openMember starts a member on the db file at path, as a restart does.
func openMember(t testing.TB, path string) *member {
	m := startMember(path)
	t.Cleanup(m.Close)
	return m
}

// startMember starts a member whose compactions take several commits.
func startMember(path string) *member {
	return &member{dbtest.Open(path, mvcc.StoreConfig{CompactionBatchLimit: 20, CompactionSleepInterval: time.Nanosecond})}
}

// stop closes the member and returns its db file, as in a data directory.
func (m *member) stop() []byte {
	m.Settle()
	m.Close()
	return must.Get(os.ReadFile(m.Path))
}

func (m *member) put(key string, value []byte) int64 {
	return m.Put(key, string(value))
}

// deleteAll deletes every key in one transaction.
func (m *member) deleteAll() { m.KV.DeleteRange([]byte{0}, []byte{}) }

func (m *member) revision() int64 { return m.KV.Rev() }

// interruptCompaction returns the db of a member that has crashed during a compaction at revision rev: the
// compaction is scheduled, and the oldest records are removed, a share in [0, 1] of all. The returned member
// has finished the same compaction.
func interruptCompaction(t testing.TB, snap []byte, rev int64, share float64) ([]byte, *member) {
	finished := openMember(t, writeFile(t, dbtest.Unseal(snap)))
	finished.Compact(rev)
	kept := make(map[string]bool)
	for _, p := range pairsOf(finished.Backend, schema.Key) {
		kept[p.key] = true
	}

	interrupted := alter(t, snap, func(tx backend.UnsafeReadWriter) {
		var doomed [][]byte
		must.Do(tx.UnsafeForEach(schema.Key, func(k, _ []byte) error {
			if !kept[string(k)] {
				doomed = append(doomed, bytes.Clone(k))
			}
			return nil
		}))
		mvcc.UnsafeSetScheduledCompact(tx, rev)
		for _, k := range doomed[:int(share*float64(len(doomed)))] {
			tx.UnsafeDelete(schema.Key, k)
		}
	})
	return interrupted, finished
}

// alter returns a snapshot of the db in snap after a change.
func alter(t testing.TB, snap []byte, change func(backend.UnsafeReadWriter)) []byte {
	return dbtest.Alter(t, snap, func(be backend.Backend) { dbtest.Write(be, change) })
}

type pair struct{ key, value string }

// pairsOf reads a bucket with etcd's own code.
func pairsOf(be backend.Backend, bucket backend.Bucket) []pair {
	be.ForceCommit()
	tx := be.ReadTx()
	tx.RLock()
	defer tx.RUnlock()
	var pairs []pair
	must.Do(tx.UnsafeForEach(bucket, func(k, v []byte) error {
		pairs = append(pairs, pair{string(k), string(v)})
		return nil
	}))
	return pairs
}

// restoreWithBump returns the path of the db that etcdutl restores from snap
// with the revision raised by bump and everything before marked compacted.
func restoreWithBump(t testing.TB, snap []byte, bump uint64) string {
	dir := filepath.Join(t.TempDir(), "restored")
	must.Do(snapshot.NewV3(nop).Restore(snapshot.RestoreConfig{
		SnapshotPath:        writeFile(t, snap),
		Name:                "m1",
		OutputDataDir:       dir,
		PeerURLs:            []string{"http://127.0.0.1:2380"},
		InitialCluster:      "m1=http://127.0.0.1:2380",
		InitialClusterToken: "restored",
		RevisionBump:        bump,
		MarkCompacted:       true,
	}))
	return filepath.Join(dir, "member", "snap", "db")
}

func writeFile(t testing.TB, content []byte) string {
	path := filepath.Join(t.TempDir(), "db")
	must.Do(os.WriteFile(path, content, 0o600))
	return path
}

func open(t testing.TB, content []byte) *dbfile.File {
	t.Helper()
	f, err := dbfile.Open(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	return f
}

func inspect(t testing.TB, content []byte) *dbfile.Report {
	t.Helper()
	r, err := open(t, content).Inspect(t.Context())
	if err != nil {
		t.Fatalf("inspect: %v", err)
	}
	return r
}

func seeded(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 20)) }
