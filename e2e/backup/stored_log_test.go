package backup

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
)

// What commit cea2c375 captured, made by running its binary twice beside one member of etcd 3.7. The cluster "plain" is in the
// clear, and "sealed" is compressed, encrypted and signed. Each has backups of revisions 3 and 56, and a log of revisions 4 to 95:
// a merged object up to revision 76, and single segments after it.
const capturedBefore = storedBefore + "/captured"

// hashKV is what etcdutl hashkv prints. The hash covers the keys, values, revisions and leases of the whole history.
type hashKV struct{ Hash, HashRevision, CompactRevision int64 }

// capturedMoments has what the member itself answered while it was captured.
var capturedMoments = []struct {
	after string
	time  string // as an argument of restore; the log ends with its last change
	hashKV
}{
	{"puts", "--at=2026-12-26T12:56:43Z", hashKV{2004083917, 14, -1}},
	{"deletions and a transaction", "--at=2026-12-26T12:56:49Z", hashKV{1890786750, 17, -1}},
	{"leases", "--at=2026-12-26T12:56:54Z", hashKV{2180494354, 20, -1}},
	{"a revoked lease", "--at=2026-12-26T12:57:20Z", hashKV{4266131762, 46, -1}},
	{"a compaction", "--at=2026-12-26T12:57:33Z", hashKV{1706221841, 56, 20}},
	{"the second backup", "--at=2026-12-26T12:58:08Z", hashKV{2522684813, 93, 20}},
	{"a new capture", "now", hashKV{3607869170, 95, 20}},
}

// A log of a released version is listed, verified, restored to each moment and pruned by this one.
func TestWhatWasCapturedBefore_long(t *testing.T) {
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "before")
	upload(t, server, "before", "etcd", capturedBefore)
	dir := filepath.Join(t.TempDir(), "store")
	e2etest.MustRun(t, "cp", "-r", capturedBefore, dir)
	for name, p := range map[string]e2etest.Place{"directory": e2etest.DirPlace(dir), "bucket": e2etest.S3Place(server, "before", "etcd")} {
		for cluster, keys := range map[string][]string{
			"plain":  nil,
			"sealed": {"--identity=" + storedBefore + "/identity.txt", "--verify-key=" + storedBefore + "/verify-captured.pem"},
		} {
			t.Run(name+"/"+cluster, func(t *testing.T) {
				t.Parallel()
				openCapturedBefore(t, []string{"--store=" + p.URL, "--cluster=" + cluster}, keys)
			})
		}
	}
}

func openCapturedBefore(t *testing.T, store, keys []string) {
	t.Helper()
	source := slices.Concat(store, keys)
	var backups []storedBackup
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "list", "-w=json"}, store...)...), &backups)
	if len(backups) != 2 {
		t.Fatalf("got the backups %+v, want 2", backups)
	}
	if backups[0].Revision != 3 || backups[1].Revision != 56 {
		t.Fatalf("got the backups %+v, want the revisions 3 and 56", backups)
	}
	expectHistory(t, store, 1)
	verified := e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "verify", "now", "--endpoints=127.0.0.1:1"}, source...)...)
	e2etest.ExpectAll(t, verified, "ok    changes", "39 revisions up to 95", "the cluster's HashKV matched", "ok    records")

	for _, m := range capturedMoments {
		for _, moment := range []string{fmt.Sprint("--rev=", m.HashRevision), m.time} {
			if got := restoredHash(t, moment, source); got != m.hashKV {
				t.Errorf("after %s, %s restores %+v, and the cluster had %+v", m.after, moment, got, m.hashKV)
			}
		}
	}
	serveWholeLog(t, backups[0].ID, source)

	e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "prune", "--keep-last=1", "--keep-moments=0", "--apply"}, store...)...)
	expectHistory(t, store, 20) // the compaction before the second backup
	if got, want := restoredHash(t, "now", source), capturedMoments[len(capturedMoments)-1].hashKV; got != want {
		t.Errorf("after a prune, the newest moment is %+v, and the cluster had %+v", got, want)
	}
}

// expectHistory checks that every revision from first to the end of the log can be restored.
func expectHistory(t *testing.T, store []string, first int64) {
	t.Helper()
	var periods []snapshot.Period
	e2etest.Unmarshal(t, e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "list", "--history", "-w=json"}, store...)...), &periods)
	if len(periods) != 1 {
		t.Errorf("got the history %+v, want one period", periods)
		return
	}
	expect.Equal(t, "first revision", periods[0].First, first)
	expect.Equal(t, "last revision", periods[0].Last, 95)
}

func restoredHash(t *testing.T, moment string, source []string) (hash hashKV) {
	t.Helper()
	data := filepath.Join(t.TempDir(), "data")
	e2etest.MustEtcdha(t, e2etest.With([]string{"restore", moment, "--data-dir=" + data, "--bump-revision=0"}, source...)...)
	e2etest.Unmarshal(t, e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "hashkv", "-w=json", filepath.Join(data, "member/snap/db")), &hash)
	return hash
}

// serveWholeLog replays the log on the first backup, so that the leases and the compaction come from the log, and starts an etcd on
// the result.
func serveWholeLog(t *testing.T, firstBackup string, source []string) {
	t.Helper()
	client, _ := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "data"),
		e2etest.With([]string{"restore", firstBackup, "--rev=95"}, source...)...)
	want := map[string]string{
		"a": "3", "c": "of a transaction", "counter": "76", "empty": "", "leased/kept": "1",
		"second": "after the second backup", "last": "of the second capture",
	}
	if got := e2etest.AllKeys(t, client); !maps.Equal(got, want) {
		t.Errorf("the member has %q, and the cluster had %q", got, want)
	}

	live := e2etest.HashAt(t, client, 0)
	if got, want := (hashKV{int64(live.Hash), live.HashRevision, live.CompactRevision}),
		capturedMoments[len(capturedMoments)-1].hashKV; got != want {
		t.Errorf("the member has %+v, and the cluster had %+v", got, want)
	}

	const kept = 0x64f3a2b26c99a453 // the other lease was revoked
	leases, err := client.Leases(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(leases.Leases, []clientv3.LeaseStatus{{ID: kept}}) {
		t.Fatalf("the leases are %x, expected only %x", leases.Leases, int64(kept))
	}

	lease, err := client.TimeToLive(t.Context(), kept, clientv3.WithAttachedKeys())
	if err != nil {
		t.Fatal(err)
	}
	expect.Equal(t, "keys of the lease", lease.Keys, [][]byte{[]byte("leased/kept")})
	expect.Equal(t, "TTL of the lease", lease.GrantedTTL, 3600)
}
