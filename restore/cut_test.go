package restore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// atRevision is the moment of a known revision.
func atRevision(n int64) restore.Moment {
	return func(context.Context, *dbfile.File) (int64, error) { return n, nil }
}

// life is the storage of an etcd member, and what it has answered at each revision.
type life struct {
	*dbtest.DB
	rng     *rand.Rand
	leases  []lease.LeaseID
	answers map[int64]answer
}

// answer is what the live member said at a revision, when that was its newest one.
type answer struct {
	content string
	hash    mvcc.KeyValueHash
}

// openLife starts a member on the db at path. Its compactions remove ten records, and then wait for pause.
func openLife(t testing.TB, path string, rng *rand.Rand, pause time.Duration) *life {
	config := mvcc.StoreConfig{CompactionBatchLimit: 10, CompactionSleepInterval: pause}
	l := &life{DB: dbtest.Open(path, config), rng: rng, answers: make(map[int64]answer)}
	t.Cleanup(l.Close)
	return l
}

func (l *life) key() []byte { return fmt.Appendf(nil, "/registry/pods/%03d", l.rng.IntN(60)) }

// step makes one random change.
func (l *life) step() {
	switch n := l.rng.IntN(20); {
	case n < 2:
		id := lease.LeaseID(l.rng.Int64N(1<<62) + 1)
		must.Get(l.Lessor.Grant(id, 3600))
		l.leases = append(l.leases, id)
	case n < 4 && len(l.leases) > 0:
		i := l.rng.IntN(len(l.leases))
		must.Do(l.Lessor.Revoke(l.leases[i])) // deletes its keys, as an expiry does
		l.leases = append(l.leases[:i], l.leases[i+1:]...)
	case n < 5:
		l.KV.DeleteRange([]byte("/registry/pods/0"), l.key())
	case n < 6:
		l.Compact(l.KV.Rev() - l.rng.Int64N(10))
	case n < 9:
		tx := l.KV.Write(traceutil.TODO())
		tx.DeleteRange(l.key(), nil)
		tx.Put(l.key(), []byte("in a transaction"), l.lease())
		tx.Put(fmt.Appendf(nil, "/registry/other/%d", l.rng.IntN(5)), []byte("too"), lease.NoLease)
		tx.End()
	default:
		l.KV.Put(l.key(), fmt.Appendf(nil, "value %d", l.rng.Int()), l.lease())
	}
	l.answers[l.KV.Rev()] = l.answer(l.KV.Rev())
}

func (l *life) lease() lease.LeaseID {
	if len(l.leases) == 0 || l.rng.IntN(2) == 0 {
		return lease.NoLease
	}
	return l.leases[l.rng.IntN(len(l.leases))]
}

func (l *life) answer(rev int64) answer {
	var a answer
	a.hash, _, _ = l.KV.HashStorage().HashByRev(rev)
	r := must.Get(l.KV.Range(context.Background(), []byte{0}, []byte{}, mvcc.RangeOptions{Rev: rev}))
	for _, kv := range r.KVs {
		a.content += kv.String() + "\n"
	}
	return a
}

// A snapshot gives back every revision since its newest compaction, finished or not, as the live member had it.
func TestEveryRevisionOfTheHistory(t *testing.T) {
	for seed := range rounds.Of[uint64](6, 2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 18))
			path := filepath.Join(t.TempDir(), "db")
			l := openLife(t, path, rng, time.Nanosecond)
			for range 150 {
				l.step()
			}
			if seed%2 == 0 { // the snapshot is taken during a compaction
				answers := l.answers
				l.Close()
				l = openLife(t, path, rng, time.Hour)
				l.answers = answers
				for range 30 {
					l.KV.Put(l.key(), []byte("one more"), l.lease())
				}
				must.Get(l.KV.Compact(traceutil.TODO(), l.KV.Rev()-20))
			}
			snap, newest := l.Snapshot(), l.KV.Rev()
			content := contentOf(t, snap)
			compacted := content.CompactRevision
			compared := 0
			for rev := max(compacted, 1); rev <= newest; rev++ {
				compared += wantMoment(t, l, snap, rev)
			}
			if unfinished := content.FinishedCompact < compacted; unfinished != (seed%2 == 0) || compared == 0 {
				t.Errorf("compaction unfinished: %v, %d hashes compared", unfinished, compared)
			}
			for _, rev := range []int64{compacted - 1, newest + 1} {
				_, err := restore.CutSnapshot(t.Context(), input(snap), atRevision(rev), t.TempDir(), new(bytes.Buffer))
				want := fmt.Sprintf("every revision from %d to %d", max(compacted, 1), newest)
				if !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, want) {
					t.Errorf("revision %d: %v, hint %q", rev, err, fail.Hint(err))
				}
			}
		})
	}
}

// wantMoment starts a member on the snapshot cut at rev, and compares it with the live one. It returns how many hashes were
// comparable.
func wantMoment(t *testing.T, l *life, snap []byte, rev int64) (compared int) {
	t.Helper()
	var out bytes.Buffer
	report, err := restore.CutSnapshot(t.Context(), input(snap), atRevision(rev), t.TempDir(), &out)
	if err != nil {
		t.Fatalf("revision %d: %v", rev, err)
	}

	path := filepath.Join(t.TempDir(), "db")
	must.Do(os.WriteFile(path, dbtest.Unseal(out.Bytes()), 0o600))
	again := openLife(t, path, l.rng, time.Nanosecond)
	defer again.Close()

	if again.KV.Rev() != rev || report.CurrentRevision() != rev {
		t.Errorf("the member is at revision %d, the report at %d, want %d", again.KV.Rev(), report.CurrentRevision(), rev)
	}

	got, now, then := again.answer(rev), l.answer(rev), l.answers[rev]
	if got.content != now.content {
		t.Errorf("revision %d has\n%s\nthe live member has\n%s", rev, got.content, now.content)
	}
	if then.content != "" && got.content != then.content {
		t.Errorf("revision %d has\n%s\nthe live member had\n%s", rev, got.content, then.content)
	}

	for _, live := range []answer{now, then} {
		if live.hash.CompactRevision != got.hash.CompactRevision || live.content == "" {
			continue
		}
		compared++
		if got.hash != live.hash {
			t.Errorf("revision %d has hash %+v, the live member had %+v", rev, got.hash, live.hash)
		}
	}

	for _, kv := range must.Get(again.KV.Range(context.Background(), []byte{0}, []byte{}, mvcc.RangeOptions{})).KVs {
		if kv.Lease != 0 && again.Lessor.Lookup(lease.LeaseID(kv.Lease)) == nil {
			t.Errorf("revision %d: %s will never expire", rev, kv.Key)
		}
	}
	return compared
}

func contentOf(t testing.TB, snap []byte) *dbfile.Content {
	t.Helper()
	return must.Get(must.Get(dbfile.Open(bytes.NewReader(snap), int64(len(snap)))).Content(t.Context()))
}

// A restore at a revision is the same on each host, and another cluster than at another revision.
func TestRestoreAtARevision(t *testing.T) {
	snap := newSnapshot(t) // at revision 7, compacted at 3
	at := func(moment restore.Moment, name string) *restore.Result {
		o := options(filepath.Join(t.TempDir(), "data"), threeMembers)
		o.Token, o.Moment, o.Name, o.PeerURLs = "", moment, name, []string{"https://10.0.0." + name[1:] + ":2380"}
		raise(&o, 1000)
		return mustRestore(t, snap, o)
	}
	first, second := at(atRevision(5), "m1"), at(atRevision(5), "m2")
	expect.Equal(t, "cluster id of m2", second.ClusterID, first.ClusterID)
	expect.Equal(t, "revision of the snapshot", first.Report.Revision, 5)
	expect.Equal(t, "revision of the member", first.Revision, 1005)
	for _, moment := range []restore.Moment{nil, atRevision(6)} {
		if other := at(moment, "m1"); other.ClusterID == first.ClusterID {
			t.Errorf("revision %d is in the same cluster as revision 5", other.Report.Revision)
		}
	}
}

// A moment that the snapshot does not have leaves nothing.
func TestRestoreAtAMissingRevision(t *testing.T) {
	root := t.TempDir()
	o := options(filepath.Join(root, "data"), oneMember)
	o.Moment = atRevision(2)
	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), o)
	if !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, "from 3 to 7") {
		t.Errorf("%v, hint %q", err, fail.Hint(err))
	}
	if left := names(root); len(left) != 1 {
		t.Errorf("left are %q", left)
	}
}
