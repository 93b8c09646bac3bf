package dbfile_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// repage copies a db with the smallest page size, so that a fuzzer finds much structure in few bytes.
func repage(t testing.TB, snap []byte, noFreelist bool) []byte {
	from := must.Get(bolt.Open(writeFile(t, dbtest.Unseal(snap)), 0o600, &bolt.Options{ReadOnly: true}))
	defer from.Close()
	path := filepath.Join(t.TempDir(), "db")
	to := must.Get(bolt.Open(path, 0o600, &bolt.Options{PageSize: 1024, NoFreelistSync: noFreelist, NoSync: true}))
	defer to.Close()
	must.Do(bolt.Compact(to, from, 1<<20))
	var b bytes.Buffer
	must.Do(to.View(func(tx *bolt.Tx) error {
		_, err := tx.WriteTo(&b)
		return err
	}))
	return b.Bytes()
}

// tinySnapshots returns real dbs of a few kilobytes.
func tinySnapshots(t testing.TB) [][]byte {
	var snaps [][]byte
	for seed := range uint64(3) {
		m := newMember(t)
		h := newHistory(m, seeded(seed))
		h.keys, h.maxValue = 6, 80
		h.grant()
		for range 20 {
			h.write(1)
		}
		m.Delete(h.key(1))
		if seed > 0 {
			m.furnish()
			m.Compact(m.revision() / 2)
		}
		snap := m.Snapshot()
		snaps = append(snaps, repage(t, snap, true), dbtest.Seal(repage(t, snap, false)))
		if seed == 2 {
			interrupted, _ := interruptCompaction(t, snap, m.revision()-2, 0.5)
			snaps = append(snaps, repage(t, interrupted, true))
		}
	}
	return snaps
}

// repairMetas corrects the checksums of the meta pages, because a fuzzer cannot.
func repairMetas(db []byte) {
	if len(db) < 2048 {
		return
	}
	fixMeta(db)
	size := uint64(image{db}.pageSize())
	if size >= 1024 && size+80 <= uint64(len(db)) {
		fixMeta(db[size:])
	}
}

func FuzzFile(f *testing.F) {
	for i, db := range tinySnapshots(f) {
		f.Add(db)
		for _, kind := range damageKinds {
			damaged := bytes.Clone(db)
			if kind.apply(image{damaged}, seeded(uint64(i))) {
				f.Add(damaged)
			}
		}
	}
	f.Add(craft(inlineBuckets(30)))
	f.Add(craft(branchTo("a", 3), leafOf(1, "key", bucketAt(2))))
	f.Fuzz(func(t *testing.T, db []byte) {
		db = bytes.Clone(db)
		examineDamaged(t, db)
		repairMetas(db)
		examine(t, db)
		examineDamaged(t, db)
	})
}

// meter counts the read bytes.
type meter struct {
	r    io.ReaderAt
	read int64
}

func (m *meter) ReadAt(p []byte, off int64) (int, error) {
	m.read += int64(len(p))
	return m.r.ReadAt(p, off)
}

// bounded checks that an operation has read each page only a few times, and has returned a known error.
func (m *meter) bounded(t *testing.T, what string, db []byte, err error) {
	t.Helper()
	if limit := 12*int64(len(db)) + 4096; m.read > limit {
		t.Errorf("%s read %d bytes of a file of %d", what, m.read, len(db))
	}
	m.read = 0
	if err == nil || named(err) {
		return
	}
	if !errors.Is(err, dbfile.ErrNotComparable) && !errors.Is(err, dbfile.ErrNoBucket) {
		t.Errorf("%s: got %v (%T), want one of the package's errors", what, err, err)
	}
}

// examine runs every operation on a file. None panics or runs forever, and the results of a valid file are
// consistent.
func examine(t *testing.T, db []byte) {
	m := &meter{r: bytes.NewReader(db)}
	f, err := dbfile.Open(m, int64(len(db)))
	m.bounded(t, "Open", db, err)
	if err != nil {
		return
	}

	m.bounded(t, "CheckSnapshotForm", db, f.CheckSnapshotForm())
	m.bounded(t, "Digest", db, f.Digest(t.Context()))
	r, broken := f.Inspect(t.Context())
	m.bounded(t, "Inspect", db, broken)

	var records, leases int64
	err = f.ForEachRecord(t.Context(), 0, func(r dbfile.Record) error { records++; return nil })
	m.bounded(t, "ForEachRecord", db, err)
	err = f.ForEachLease(t.Context(), func(l dbfile.Lease) error { leases++; return nil })
	m.bounded(t, "ForEachLease", db, err)
	if broken != nil {
		_, err := f.HashKV(t.Context(), 30, 10)
		m.bounded(t, "HashKV", db, err)
		return
	}

	hash, err := f.HashKV(t.Context(), r.Revision, r.CompactRevision)
	m.bounded(t, "HashKV", db, err)
	if err == nil && hash != r.HashKV {
		t.Errorf("HashKV is %08x, Inspect says %08x", hash, r.HashKV)
	}

	if records != r.Records || leases != int64(r.Leases) {
		t.Errorf("%d records and %d leases, Inspect says %d and %d", records, leases, r.Records, r.Leases)
	}
	if r.TotalKeys < 0 || r.TotalKeys > r.Records {
		t.Errorf("got %d keys, want 0 to %d", r.TotalKeys, r.Records)
	}
	if r.FreePages < 0 {
		t.Errorf("got %d free pages, want at least 0", r.FreePages)
	}
	if r.SizeInUse < 3*r.PageSize {
		t.Errorf("got %d bytes in use, want at least three pages of %d", r.SizeInUse, r.PageSize)
	}
	if r.TotalSize > int64(len(db)) {
		t.Errorf("got a total size of %d, want at most %d", r.TotalSize, len(db))
	}
}

func FuzzParseRecord(f *testing.F) {
	put := &mvccpb.KeyValue{Key: []byte("k"), Value: []byte("value"), CreateRevision: 3, ModRevision: 5, Version: 2, Lease: 9}
	f.Add(revisionKey(5, 0, false), must.Get(proto.Marshal(put)))
	f.Add(revisionKey(5, 1, true), must.Get(proto.Marshal(&mvccpb.KeyValue{Key: []byte("k")})))
	f.Add(revisionKey(7, 0, false), []byte{})
	f.Add([]byte("7"), []byte("\x0a\xff\xff\xff\xff\x0f"))

	f.Fuzz(func(t *testing.T, key, value []byte) {
		r, err := dbfile.ParseRecord(key, value)
		if err != nil {
			if !named(err) {
				t.Errorf("%v (%T)", err, err)
			}
			return
		}

		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(value, &kv); err != nil {
			t.Fatalf("etcd cannot read what was accepted: %v", err)
		}
		if !sameFields(r, &kv) {
			t.Errorf("got %+v, etcd reads %+v", r, &kv)
		}
		if !bytes.Equal(key, revisionKey(r.Main, r.Sub, r.Tombstone)) {
			t.Errorf("key %x was read as %d.%d, tombstone %v", key, r.Main, r.Sub, r.Tombstone)
		}

		again, err := dbfile.ParseRecord(key, must.Get(proto.Marshal(&kv)))
		if err != nil || !sameFields(again, &kv) {
			t.Errorf("written again: %+v, %v", again, err)
		}
	})
}
