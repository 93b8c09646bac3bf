package restore

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// TestMoments_long makes random changes to a cluster of each etcd version, and restores it as it was at revisions in between.
// A member of that version then holds what the cluster held, and answers with the same HashKV.
func TestMoments_long(t *testing.T) {
	t.Parallel()
	for i, version := range e2etest.EtcdVersions {
		t.Run("etcd"+version, func(t *testing.T) {
			t.Parallel()
			w := newWitness(t, e2etest.StartCluster(t, version, 1), uint64(i))
			w.Put(t, webhook, "blocks everything")
			for range 150 {
				w.change(t)
			}
			store := filepath.Join(t.TempDir(), "backups")
			e2etest.MustEtcdha(t, e2etest.With(w.Flags(), "snapshot", "save", "--store", store)...)
			var saved struct{ Revision int64 }
			e2etest.ReadJSON(t, e2etest.OnlyFile(t, store, "manifest.json"), &saved)
			w.look(t)
			for _, rev := range w.sample(8, saved.Revision) {
				w.restoredAt(t, rev, "--store", store)
			}

			file, last := w.duringACompaction(t)
			for _, rev := range w.sample(4, last) {
				w.restoredAt(t, rev, file)
			}
		})
	}
}

// webhook is left out of every restore.
const webhook = "/registry/validatingwebhookconfigurations/all"

// witness changes a cluster, and remembers what it answered at each revision.
type witness struct {
	*e2etest.Cluster
	rng     *rand.Rand
	leases  []clientv3.LeaseID
	seen    int64 // the newest revision that was asked for
	compact int64
	content map[int64][sha256.Size]byte
	hashes  map[[2]int64]uint32 // by revision and compact revision
}

func newWitness(t *testing.T, c *e2etest.Cluster, seed uint64) *witness {
	t.Logf("seed %d", seed)
	return &witness{
		Cluster: c,
		rng:     rand.New(rand.NewPCG(seed, 18)),
		seen:    1,
		content: make(map[int64][sha256.Size]byte),
		hashes:  make(map[[2]int64]uint32),
	}
}

func (w *witness) key() string { return fmt.Sprintf("/registry/pods/%02d", w.rng.IntN(40)) }

// change makes a random change, and asks the cluster for all revisions since the last one: leases expire meanwhile.
func (w *witness) change(t *testing.T) {
	t.Helper()
	var err error
	switch n := w.rng.IntN(20); {
	case n < 2:
		var lease *clientv3.LeaseGrantResponse
		if lease, err = w.Client.Grant(t.Context(), []int64{1, 3600}[n]); err == nil {
			w.leases = append(w.leases, lease.ID)
		}
	case n < 3 && len(w.leases) > 0:
		_, _ = w.Client.Revoke(t.Context(), w.leases[0]) // fails if it has expired
		w.leases = w.leases[1:]
	case n < 5:
		_, err = w.Client.Delete(t.Context(), "/registry/pods/0", clientv3.WithRange(w.key()))
	case n < 8:
		_, err = w.Client.Txn(t.Context()).Then(
			clientv3.OpDelete("/registry/pods/3", clientv3.WithPrefix()),
			clientv3.OpPut("/registry/pods/0", "in a transaction"), clientv3.OpPut("/registry/other", "too"),
		).Commit()
	case n < 9 && w.seen > w.compact+20:
		w.compact = w.seen - 15
		_, err = w.Client.Compact(t.Context(), w.compact, clientv3.WithCompactPhysical())
	case n < 13 && len(w.leases) > 0:
		_, _ = w.Client.Put(t.Context(), w.key(), "leased", clientv3.WithLease(w.leases[w.rng.IntN(len(w.leases))])) // as above
	default:
		_, err = w.Client.Put(t.Context(), w.key(), e2etest.Noise(w.rng, 50))
	}
	if err != nil {
		t.Fatal(err)
	}

	w.lookFrom(t, w.Client, w.seen+1)
}

// look asks the cluster for everything since the newest compaction.
func (w *witness) look(t *testing.T) {
	t.Helper()
	w.lookFrom(t, w.Client, max(w.compact, 1))
}

func (w *witness) lookFrom(t *testing.T, client *clientv3.Client, from int64) {
	t.Helper()
	now, err := client.Get(t.Context(), "x")
	if err != nil {
		t.Fatal(err)
	}
	for rev := from; rev <= now.Header.Revision; rev++ {
		w.content[rev] = contentAt(t, client, rev)
		hash := e2etest.HashAt(t, client, rev)
		w.hashes[[2]int64{rev, max(hash.CompactRevision, 0)}] = hash.Hash
	}
	w.seen = max(w.seen, now.Header.Revision)
}

func contentAt(t *testing.T, client *clientv3.Client, rev int64) [sha256.Size]byte {
	t.Helper()
	all, err := client.Get(t.Context(), "\x00", clientv3.WithFromKey(), clientv3.WithRev(rev))
	if err != nil {
		t.Fatalf("revision %d: %v", rev, err)
	}
	text := ""
	if len(all.Kvs) < 1000 {
		for _, kv := range all.Kvs {
			text += kv.String() + "\n"
		}
	}
	return sha256.Sum256(fmt.Appendf(nil, "%d keys\n%s", len(all.Kvs), text))
}

// sample returns the first revision of the history, the last one, and some between them.
func (w *witness) sample(n int, last int64) []int64 {
	first := max(w.compact, 1)
	revs := []int64{first, last}
	for len(revs) < n {
		revs = append(revs, first+w.rng.Int64N(last-first))
	}
	return revs
}

// duringACompaction takes a snapshot while a compaction removes thousands of records.
func (w *witness) duringACompaction(t *testing.T) (file string, last int64) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "s.db")
	const many, atOnce = 20_000, 100

	wait.Until(t, "a snapshot has an unfinished compaction", func(context.Context) error {
		for i := 0; i < many; i += atOnce {
			var puts []clientv3.Op
			for j := range atOnce {
				puts = append(puts, clientv3.OpPut(fmt.Sprintf("/registry/batch/%05d", i+j), "one of many"))
			}
			if _, err := w.Client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
				t.Fatal(err)
			}
		}
		w.compact = w.Put(t, "/registry/pods/00", "before the deletion")
		if _, err := w.Client.Delete(t.Context(), "/registry/batch/", clientv3.WithPrefix()); err != nil {
			t.Fatal(err)
		}
		last = w.Put(t, "/registry/pods/00", "after the deletion")
		if _, err := w.Client.Compact(t.Context(), w.compact); err != nil {
			t.Fatal(err)
		}
		w.stream(t, file)
		return wait.That(isCompacting(t, file), "the compaction at revision %d was finished in the snapshot", w.compact)
	})

	w.look(t)
	return file, last
}

func (w *witness) stream(t *testing.T, file string) {
	t.Helper()
	snapshot, err := w.Client.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := io.Copy(f, snapshot); err != nil {
		t.Fatal(err)
	}
}

func isCompacting(t *testing.T, file string) bool {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	fi, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	db, err := dbfile.Open(f, fi.Size())
	if err != nil {
		t.Fatal(err)
	}

	content, err := db.Content(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return content.FinishedCompact < content.CompactRevision
}

// restoredAt restores a revision, starts a member on it, and compares.
func (w *witness) restoredAt(t *testing.T, rev int64, from ...string) {
	t.Helper()
	dir, peer, address := t.TempDir(), "http://"+e2etest.FreeAddress(t), "http://"+e2etest.FreeAddress(t)
	out := e2etest.MustEtcdha(t, e2etest.With([]string{
		"restore", "--rev", fmt.Sprint(rev), "--without=webhooks", "--bump-revision=0", "--data-dir", filepath.Join(dir, "data"),
		"--name=m1", "--initial-cluster=m1=" + peer, "--initial-advertise-peer-urls=" + peer,
	}, from...)...)

	etcd := exec.Command(e2etest.Tool("etcd"+w.Version+"/etcd"), append(e2etest.PrintedFlags(t, out, "m1"), "--listen-client-urls="+address,
		"--advertise-client-urls="+address, "--heartbeat-interval=50", "--election-timeout=500")...)
	if err := etcd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = etcd.Process.Kill()
		_ = etcd.Wait()
	}()

	client := e2etest.Connect(t, address)
	defer client.Close() // with its member
	e2etest.UntilItServes(t, client)

	if contentAt(t, client, rev) != w.content[rev] {
		t.Errorf("revision %d has other content than it had", rev)
	}
	hash := e2etest.HashAt(t, client, rev)
	want, known := w.hashes[[2]int64{rev, max(hash.CompactRevision, 0)}]
	// The cluster may have answered from its cache for the revision of the compaction, with the compaction before it.
	if !known && rev > w.compact {
		t.Errorf("revision %d, compacted at %d: no HashKV was recorded", rev, hash.CompactRevision)
	}
	if known && hash.Hash != want {
		t.Errorf("revision %d, compacted at %d: HashKV is %08x, was %08x", rev, hash.CompactRevision, hash.Hash, want)
	}

	w.hasNoEndlessLease(t, client)
	if left, err := client.Get(t.Context(), webhook); err != nil || len(left.Kvs) > 0 {
		t.Errorf("revision %d: the webhook was not left out: %v, %v", rev, left, err)
	}
}

// hasNoEndlessLease checks that each key with a lease will expire, if it has not yet.
func (w *witness) hasNoEndlessLease(t *testing.T, client *clientv3.Client) {
	t.Helper()
	leased, err := client.Get(t.Context(), "/registry/pods/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range leased.Kvs {
		if kv.Lease == 0 {
			continue
		}
		wait.Until(t, "the key expires", func(ctx context.Context) error {
			left, err := client.TimeToLive(ctx, clientv3.LeaseID(kv.Lease))
			if err == nil && left.TTL > 0 {
				return nil
			}
			now, err := client.Get(ctx, string(kv.Key)) // it has expired meanwhile
			if err != nil {
				return err
			}
			return wait.That(len(now.Kvs) == 0 || now.Kvs[0].ModRevision != kv.ModRevision,
				"%s still exists, and its lease %x is %v", kv.Key, kv.Lease, left)
		})
	}
}
