package dbfile_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// tally counts the compared answers by kind, so that a test can check that it has covered all kinds.
type tally struct {
	equal, uncompacted, later, cached, older, compacted int
}

// wantAtLeast fails the test if random input has produced too few cases of one kind.
func wantAtLeast[N int | int64](t *testing.T, what string, got, want N) {
	t.Helper()
	if got < want {
		t.Errorf("got %d %s, want at least %d", got, what, want)
	}
}

// agreesWithLive compares the HashKV of a live member at each revision with that of the snapshot.
func (n *tally) agreesWithLive(t *testing.T, live *member, snap []byte, revisions []int64) {
	t.Helper()
	f := open(t, snap)
	r := inspect(t, snap)
	for _, rev := range revisions {
		want, _, err := live.KV.HashStorage().HashByRev(rev)
		if errors.Is(err, mvcc.ErrCompacted) {
			n.compacted++
			continue
		}
		must.Do(err)
		got, err := f.HashKV(t.Context(), rev, want.CompactRevision)
		if max(want.CompactRevision, 0) < r.CompactRevision || rev > max(r.Revision, 1) {
			n.older++
			if !errors.Is(err, dbfile.ErrNotComparable) {
				t.Errorf("HashKV(%d, %d) of a snapshot from %d to %d: %08x, %v",
					rev, want.CompactRevision, r.CompactRevision, r.Revision, got, err)
			}
			continue
		}
		if err != nil || got != want.Hash {
			t.Errorf("HashKV(%d, %d) of a snapshot from %d to %d is %08x, %v; the member says %08x",
				rev, want.CompactRevision, r.CompactRevision, r.Revision, got, err, want.Hash)
		}
		if reported, ok := r.HashKVAt(rev, want.CompactRevision); ok && reported != want.Hash {
			t.Errorf("the report says %08x for HashKV(%d, %d); the member says %08x", reported, rev, want.CompactRevision, want.Hash)
		}
		n.equal++
		if want.CompactRevision < 0 {
			n.uncompacted++
		}
		if want.CompactRevision > r.CompactRevision {
			n.later++
		}
		if slices.Contains(live.KV.HashStorage().Hashes(), want) {
			n.cached++
		}
	}
}

func upTo(rev int64) []int64 {
	var all []int64
	for r := int64(1); r <= rev; r++ {
		all = append(all, r)
	}
	return all
}

// A snapshot is compared with its member: at once, after more writes and compactions, and after a restart.
func TestHashKVAgreesWithLiveMember(t *testing.T) {
	rounds.FullOnly(t)
	var n tally
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newMember(t)
			h := newHistory(m, seeded(seed))
			m.put("/registry/services/default/kubernetes", []byte("{}")) // never deleted
			h.live(h.rng.IntN(120))
			snap, taken := m.Snapshot(), m.revision()
			n.agreesWithLive(t, m, snap, upTo(taken))

			m.put(h.key(0), []byte("written after the snapshot"))
			m.Compact(taken - h.rng.Int64N(taken)/2)
			n.agreesWithLive(t, m, snap, upTo(taken+1))

			h.live(60)
			n.agreesWithLive(t, m, snap, upTo(taken))

			m.stop()
			n.agreesWithLive(t, openMember(t, m.Path), snap, upTo(taken))
		})
	}
	wantAtLeast(t, "equal answers", n.equal, 3000)
	wantAtLeast(t, "uncompacted answers", n.uncompacted, 300)
	wantAtLeast(t, "later answers", n.later, 500)
	wantAtLeast(t, "cached answers", n.cached, 20)
	wantAtLeast(t, "older answers", n.older, 100)
	wantAtLeast(t, "compacted answers", n.compacted, 1000)
}

// A member that has finished a compaction agrees with the snapshot of one that has not.
func TestHashKVOfUnfinishedCompaction(t *testing.T) {
	rounds.FullOnly(t)
	var n tally

	for seed := range uint64(12) {
		for _, share := range []float64{0, 0.3, 0.7, 1} {
			t.Run(fmt.Sprint("seed ", seed, " share ", share), func(t *testing.T) {
				m := newMember(t)
				h := newHistory(m, seeded(seed))
				m.put("/registry/services/default/kubernetes", []byte("{}")) // never deleted
				h.live(100)
				rev := h.compactable(t)
				snap, finished := interruptCompaction(t, m.Snapshot(), rev, share)
				n.agreesWithLive(t, finished, snap, upTo(m.revision()))
				n.agreesWithLive(t, openMember(t, writeFile(t, dbtest.Unseal(snap))), snap, upTo(m.revision()))
			})
		}
	}

	wantAtLeast(t, "equal answers", n.equal, 1000)
	wantAtLeast(t, "compacted answers", n.compacted, 1000)
	wantAtLeast(t, "older answers", n.older, 20)
}

func TestHashKVOfAKeyThatIsPutAndDeletedAtOnce(t *testing.T) {
	m := newMember(t)
	m.put("/stays", []byte("x"))
	txn := m.KV.Write(traceutil.TODO())
	txn.Put([]byte("/goes"), []byte("x"), lease.NoLease)
	txn.DeleteRange([]byte("/goes"), nil)
	txn.End()
	m.put("/stays", []byte("y"))
	m.put("/stays", []byte("z"))
	snap := m.Snapshot()
	m.Compact(m.revision() - 1)
	var n tally
	if n.agreesWithLive(t, m, snap, []int64{m.revision()}); n.later != 1 {
		t.Errorf("the hashes were not compared: %+v", n)
	}
}

func TestHashKVAfterRevisionBump(t *testing.T) {
	for seed := range uint64(5) {
		m := newMember(t)
		newHistory(m, seeded(seed)).live(100)
		path := restoreWithBump(t, m.Snapshot(), 1000)
		restored := must.Get(os.ReadFile(path))
		bumped := inspect(t, restored).Revision

		served := openMember(t, path)
		served.Settle()
		served.put("/registry/pods/default/new", []byte("x"))
		var n tally
		n.agreesWithLive(t, served, restored, []int64{bumped})
		snap := served.Snapshot()
		n.agreesWithLive(t, served, snap, []int64{bumped, bumped + 1})
		if n.equal != 3 {
			t.Errorf("seed %d: %+v", seed, n)
		}
	}
}

// Without a live key, members can return different hashes for the same revisions. A computed hash must still
// be right.
func TestHashKVWithNothingAlive(t *testing.T) {
	var equal, refused int
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newMember(t)
			newHistory(m, seeded(seed)).live(40)
			m.deleteAll()
			gone, snap := m.revision(), m.Snapshot()
			r := inspect(t, snap)
			compare := func(live *member) mvcc.KeyValueHash {
				want, _, err := live.KV.HashStorage().HashByRev(gone)
				must.Do(err)
				got, err := open(t, snap).HashKV(t.Context(), gone, want.CompactRevision)
				switch {
				case errors.Is(err, dbfile.ErrNotComparable) && want.CompactRevision > 0:
					refused++
				case err != nil || got != want.Hash:
					t.Errorf("HashKV(%d, %d) is %08x, %v; the member says %08x", gone, want.CompactRevision, got, err, want.Hash)
				default:
					equal++
				}
				return want
			}
			if want := compare(m); r.HashKV != want.Hash {
				t.Errorf("Inspect says %08x, the member %08x", r.HashKV, want.Hash)
			}
			m.put("/registry/pods/default/new", nil)
			m.Compact(gone - 1)
			before := compare(m)
			m.Compact(gone)
			after := compare(m)
			if before.CompactRevision != after.CompactRevision || before.Hash == after.Hash {
				t.Errorf("members no longer contradict each other: %+v, then %+v", before, after)
			}
			m.stop()
			compare(openMember(t, m.Path))
		})
	}
	if equal < 5 || refused < 100 {
		t.Errorf("%d equal, %d refused", equal, refused)
	}
}

// etcd before 3.5.16 also removes a tombstone at the compacted revision. The newest record is then older than
// the revision of the cluster.
func TestHashKVWhereNewestRevisionIsCompacted(t *testing.T) {
	m := newMember(t)
	m.put("/registry/pods/default/a", []byte("x"))
	m.put("/registry/pods/default/b", []byte("x"))
	m.Delete("/registry/pods/default/b")
	m.Compact(4)

	snap := alter(t, m.Snapshot(), func(tx backend.UnsafeReadWriter) {
		tombstone := mvcc.RevToBytes(mvcc.Revision{Main: 4}, mvcc.NewRevBytes())
		tx.UnsafeDelete(schema.Key, append(tombstone, 't'))
	})
	if r := agreesWithEtcdutl(t, snap); r.Revision != 2 || r.CompactRevision != 4 {
		t.Fatalf("revision %d, compacted at %d", r.Revision, r.CompactRevision)
	}

	live := openMember(t, writeFile(t, dbtest.Unseal(snap)))
	want, now, err := live.KV.HashStorage().HashByRev(0)
	must.Do(err)

	got, err := open(t, snap).HashKV(t.Context(), now, want.CompactRevision)
	expect.NoError(t, err)
	expect.Equal(t, "current revision", now, 4)
	if got != want.Hash {
		t.Errorf("HashKV(%d, %d) is %08x, want the member's %08x", now, want.CompactRevision, got, want.Hash)
	}
}
