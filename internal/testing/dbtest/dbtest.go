// Package dbtest provides the storage of an etcd member for tests, without raft: etcd's own backend, lessor and key-value store.
// Its functions panic on errors that a test does not expect.
package dbtest

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/must"
)

// DB is the storage of a member.
type DB struct {
	Path    string // the db file
	Backend backend.Backend
	Lessor  lease.Lessor
	KV      mvcc.KV
}

// New returns the storage of a new member. It is closed when the test ends.
func New(t testing.TB) *DB {
	d := Open(filepath.Join(t.TempDir(), "db"), mvcc.StoreConfig{})
	t.Cleanup(d.Close)
	return d
}

// Open opens the db file at path, as a starting member does. The caller must call Close.
func Open(path string, config mvcc.StoreConfig) *DB {
	return open(path, openBackend(path, bolt.FreelistArrayType), config)
}

// OpenWithFreelist is like [Open], but selects the type of freelist, which decides which free pages are used first.
func OpenWithFreelist(path string, freelist bolt.FreelistType) *DB {
	return open(path, openBackend(path, freelist), mvcc.StoreConfig{})
}

func open(path string, be backend.Backend, config mvcc.StoreConfig) *DB {
	le := lease.NewLessor(zap.NewNop(), be, membership.NewCluster(nil), lease.LessorConfig{MinLeaseTTL: 1})
	return &DB{path, be, le, mvcc.NewStore(zap.NewNop(), be, le, config)}
}

func openBackend(path string, freelist bolt.FreelistType) backend.Backend {
	return backend.New(backend.BackendConfig{
		Path: path, BatchInterval: time.Hour, BatchLimit: 10000, // tests commit explicitly
		MmapSize: 64 << 20, Logger: zap.NewNop(), UnsafeNoFsync: true, BackendFreelistType: freelist,
	})
}

// Close closes the storage and stops a running compaction. A second call does nothing.
func (d *DB) Close() {
	if d.Backend == nil {
		return
	}
	must.Do(d.KV.Close())
	d.Lessor.Stop()
	must.Do(d.Backend.Close())
	d.Backend = nil
}

// Put stores a value without a lease, and returns the new revision.
func (d *DB) Put(key, value string) int64 {
	return d.KV.Put([]byte(key), []byte(value), lease.NoLease)
}

// Delete deletes a key, and returns the new revision.
func (d *DB) Delete(key string) int64 {
	_, revision := d.KV.DeleteRange([]byte(key), nil)
	return revision
}

// Compact compacts at a revision, unless that has been done, and waits.
func (d *DB) Compact(revision int64) {
	done, err := d.KV.Compact(traceutil.TODO(), revision)
	if !errors.Is(err, mvcc.ErrCompacted) {
		must.Do(err)
	}
	<-done
	d.Settle()
}

// Settle waits until the compactions that were scheduled have finished.
func (d *DB) Settle() {
	done, _ := d.KV.Compact(traceutil.TODO(), -1) // this revision is already compacted, so the call only waits for earlier compactions
	<-done
}

// Apply records the last raft entry that the member has applied.
func (d *DB) Apply(term, index uint64) {
	schema.NewMembershipBackend(zap.NewNop(), d.Backend).MustCreateBackendBuckets()
	Write(d.Backend, func(tx backend.UnsafeReadWriter) { schema.UnsafeUpdateConsistentIndex(tx, index, term) })
}

// Snapshot returns what Maintenance.Snapshot streams.
func (d *DB) Snapshot() []byte { return stream(d.Backend) }

func stream(be backend.Backend) []byte {
	s := be.Snapshot()
	var b bytes.Buffer
	_, err := s.WriteTo(&b)
	must.Do(errors.Join(err, s.Close()))
	return Seal(b.Bytes())
}

// Write changes the db in one transaction.
func Write(be backend.Backend, change func(backend.UnsafeReadWriter)) {
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	change(tx)
}

// Alter returns a snapshot after a change of its db.
func Alter(t testing.TB, snapshot []byte, change func(backend.Backend)) []byte {
	path := filepath.Join(t.TempDir(), "db")
	must.Do(os.WriteFile(path, Unseal(snapshot), 0o600))
	be := openBackend(path, bolt.FreelistArrayType)
	defer func() { must.Do(be.Close()) }()
	change(be)
	return stream(be)
}

// Replace returns a snapshot in which each occurrence of a text is replaced by another text of the same length. The digest is
// valid, as if the member's disk had corrupted the db before the snapshot was taken.
func Replace(t testing.TB, snapshot []byte, from, to string) []byte {
	t.Helper()
	db := Unseal(snapshot)
	changed := bytes.ReplaceAll(db, []byte(from), []byte(to))
	if len(from) != len(to) || bytes.Equal(changed, db) {
		t.Fatalf("%q does not occur, or %q is not as long", from, to)
	}
	return Seal(changed)
}

// Seal appends the digest with which a snapshot ends.
func Seal(db []byte) []byte {
	digest := sha256.Sum256(db)
	return append(db[:len(db):len(db)], digest[:]...)
}

// Unseal returns a copy of a snapshot without its digest.
func Unseal(snapshot []byte) []byte { return bytes.Clone(snapshot[:len(snapshot)-sha256.Size]) }
