package capture

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/replay"
)

// TestAllDisksBurn captures a cluster, loses it, and restores its last moment and earlier ones from the store alone.
func TestAllDisksBurn(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Put("/shop/price", "10")
	c.Start()
	long := c.Grant(3600)
	c.Put("/shop/session", "long", clientv3.WithLease(long))
	before := c.PutStored("/shop/price", "12")
	then := time.Now()
	last := c.PutStored("/shop/price", "a secret of 14")
	want := e2etest.HashAt(t, c.Client, last)
	c.Kill()
	c.Process.AskToEnd()
	c.Process.UntilEnded()
	e2etest.ExpectAll(t, c.Process.Log(), fmt.Sprintf("Captured up to revision %d", last), "etcdha snapshot verify now")
	for _, file := range c.Segments() {
		if data, err := os.ReadFile(file); err != nil || strings.Contains(string(data), "/shop") {
			t.Errorf("%s is not encrypted: %v", file, err)
		}
	}

	client, out := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "data"), c.ReadArgs("restore", "now")...)
	e2etest.ExpectAll(t, out, fmt.Sprintf("up to %d, as of ", last))
	if got := e2etest.HashAt(t, client, last); got.Hash != want.Hash {
		t.Errorf("HashKV is %08x, was %08x", got.Hash, want.Hash)
	}
	lease, err := client.TimeToLive(t.Context(), long, clientv3.WithAttachedKeys())
	expect.NoError(t, err)
	expect.Equal(t, "TTL of the lease", lease.GrantedTTL, 3600)
	expect.Equal(t, "keys of the lease", fmt.Sprintf("%s", lease.Keys), "[/shop/session]")

	if got := c.Get("--at", then.Format(time.RFC3339Nano)); got.Revision != before || got.Value(t, "/shop/price") != "12" {
		t.Errorf("--at gives revision %d, want %d", got.Revision, before)
	}
	rev := fmt.Sprint(before)
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "extract", "--rev", rev, "--prefix=/shop/price")...),
		`put -- "/shop/price" "12"`)
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("restore", "rehearse", "latest", "--rev", rev, "--members=1")...),
		"ok    changes", "Restored and compared", "--rev "+rev)
	c.ExpectFailure(2, []string{"snapshot", "verify", "--rev", fmt.Sprint(last + 100)}, "the change log does not cover that moment")
	if periods := c.Periods(); len(periods) != 1 || periods[0].Last < last {
		t.Errorf("periods: %+v", periods)
	}
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "list", "--history")...),
		"Restoring to \"now\" would lose at most the last")
	backup := e2etest.BackupIDs(t, c.Store)[0]
	c.ExpectFailure(0, []string{"restore", backup, "--data-dir", filepath.Join(t.TempDir(), "data")}, "use 'now' instead of the backup id")
}

// A lease that has long expired when it is replayed loses nothing: its keys are there until the revision at which they went.
func TestExpiredLeaseIsReplayed_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	lease := c.Grant(20)
	alive, err := c.Client.KeepAlive(t.Context(), lease)
	if err != nil {
		t.Fatal(err)
	}
	<-alive
	held := c.Put("/lock", "held", clientv3.WithLease(lease))
	c.UntilCaughtUp()
	if err := c.Client.Lease.Close(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the lease has expired", isEmpty(t, c.Client))
	c.Put("/after", "it")
	c.Stop()

	now := c.Get("now")
	expect.Equal(t, "/lock now", now.Value(t, "/lock"), "")
	expect.Equal(t, "/after now", now.Value(t, "/after"), "it")
	expect.Equal(t, "leases now", now.Leases, nil)

	then := c.At(held)
	expect.Equal(t, "/lock before the expiry", then.Value(t, "/lock"), "held")
	if len(then.Leases) != 1 || then.Leases[0].TTL != 20 {
		t.Errorf("revision %d has the leases %v, want one with a TTL of 20", held, then.Leases)
	}
	client, _ := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "data"), c.ReadArgs("restore", "--rev", fmt.Sprint(held))...)
	wait.Until(t, "the lease expires again", isEmpty(t, client))
}

// isEmpty returns the condition that a cluster has no keys.
func isEmpty(t *testing.T, client *clientv3.Client) func(context.Context) error {
	return func(context.Context) error {
		all := e2etest.AllKeys(t, client)
		return wait.That(len(all) == 0, "the cluster has %q", all)
	}
}

// TestAStandbyIsRestored_long follows a store into two data directories, and restores there: with the store, and after it is gone, too.
func TestAStandbyIsRestored_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start("--interval=100ms")
	first, second := filepath.Join(t.TempDir(), "etcd"), filepath.Join(t.TempDir(), "etcd")
	follow := func(dir string) *e2etest.Process {
		return e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", dir)...)
	}
	follower, killed := follow(first), follow(second)
	standbyHas(t, first, c.Put("/a", "1"))
	c.ExpectFailure(11, []string{"restore", "follow", "--data-dir", first}, "another etcdha process is already maintaining a standby")
	standbyHas(t, second, c.Put("/a", "2"))
	killed.Kill()

	// A new backup replaces the standby, and brings what is not in the log.
	e2etest.MustRun(t, e2etest.Tool("etcd37/etcdctl"), e2etest.With(c.Flags(), "role", "add", "reader")...)
	untilBackups(c, 2)
	newest := e2etest.BackupIDs(t, c.Store)[1]
	wait.Until(t, "the standby is made of the new backup", follower.Saying("the standby is ready", newest))
	if _, err := c.Client.Compact(t.Context(), c.PutStored("/a", "3"), clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	last := c.Put("/b", "the last", clientv3.WithLease(c.Grant(3600)))
	c.Stop()
	want := e2etest.HashAt(t, c.Client, last)
	c.Kill()

	// A follower that was away goes on, and each host gets the same cluster, with or without a standby.
	again := follow(second)
	wait.Until(t, "the second standby is made of the new backup", again.Saying("the standby is ready", newest))
	standbyHas(t, second, last)
	members := []string{
		"--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380",
		"--name=a",
		"--initial-advertise-peer-urls=http://10.0.0.1:2380",
	}
	data, err := filepath.Glob(filepath.Join(c.Store, "*", "*", "snapshots", newest, "db.*"))
	if err != nil || len(data) != 1 {
		t.Fatal(data, err)
	}
	plain := e2etest.MustEtcdha(t,
		c.ReadArgs(e2etest.With(members, "restore", newest, "--rev", fmt.Sprint(last), "--data-dir", t.TempDir())...)...)
	e2etest.MustRun(t, "rm", data[0]) // a restore from the standby does not read it
	standby, stderr, _ := e2etest.Etcdha(t, c.ReadArgs(e2etest.With(members, "restore", "now", "--data-dir", second)...)...)
	token := regexp.MustCompile(`token +\S+`)
	wantToken := token.FindString(plain)
	if wantToken == "" {
		t.Errorf("the restore without a standby prints no token:\n%s", plain)
	}
	expect.Equal(t, "token of the restore from the standby", token.FindString(standby), wantToken)
	expect.Omits(t, stderr, "damaged")
	e2etest.ExpectAll(t, standby, fmt.Sprintf("etcdha restore %s --store %s --rev %d ", newest, c.Store, last))
	again.UntilEnded()
	e2etest.ExpectAll(t, again.Log(), "A member was restored")

	standbyHas(t, first, last)
	if err := os.RemoveAll(c.Store); err != nil {
		t.Fatal(err)
	}
	c.ExpectFailure(11, []string{"restore", "now", "--data-dir", first}, fmt.Sprint("--rev ", last))
	client, out := e2etest.RestoreAndServe(t, first, c.ReadArgs("restore", "now", "--rev", fmt.Sprint(last))...)
	e2etest.ExpectAll(t, out, "the store cannot be used: using the standby")
	if got := e2etest.HashAt(t, client, last); got.Hash != want.Hash || got.CompactRevision != want.CompactRevision {
		t.Errorf("HashKV is %v, was %v", got, want)
	}
	if roles, err := client.RoleList(t.Context()); err != nil || fmt.Sprint(roles.Roles) != "[reader]" {
		t.Errorf("roles: %v, %v", roles, err)
	}
	follower.UntilEnded()
}

// TestALogIsMergedWhileItGrows_long writes until a capture has merged segments in a bucket, beside a follower.
func TestALogIsMergedWhileItGrows_long(t *testing.T) {
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "changes")
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = server.URL("changes", "etcd").String()
	c.Start("--interval=100ms")
	site := filepath.Join(t.TempDir(), "etcd")
	follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", site)...)
	first := c.Put("/a", "the first")

	has := func(name string, want bool) error {
		var segments []string
		for _, o := range server.Objects(t, "changes") {
			if _, segment, found := strings.Cut(*o.Key, "/log/"); found {
				segments = append(segments, segment)
			}
		}
		found := slices.ContainsFunc(segments, func(segment string) bool { return strings.HasPrefix(segment, name) })
		return wait.That(found == want, "the log has %q", segments)
	}

	for _, name := range []string{"000000000040", "000000000001-000000000064-"} {
		wait.Until(t, name+" is in the log", func(context.Context) error {
			c.Put("/a", "another one")
			return has(name, true)
		})
	}
	wait.Until(t, "its parts are deleted", func(context.Context) error { return has("000000000064", false) })
	standbyHas(t, site, c.PutStored("/a", "the last"))

	if got := c.At(first).Value(t, "/a"); got != "the first" {
		t.Errorf("revision %d has %q", first, got)
	}
	if p := c.Periods(); len(p) != 1 {
		t.Errorf("got the periods %+v, want one", p)
	}
	expect.Omits(t, c.Process.Log(), "cannot merge")
	expect.Omits(t, follower.Log(), "damaged")
}

// standbyHas waits until a follower has a revision.
func standbyHas(t *testing.T, dataDir string, revision int64) {
	t.Helper()
	wait.Until(t, fmt.Sprint("the standby has revision ", revision), func(ctx context.Context) error {
		s, err := replay.FindStandby(ctx, dataDir)
		if err != nil {
			return err
		}
		return wait.That(s != nil && s.Revision == revision, "the standby in %s is %+v", dataDir, s)
	})
}

// A store that is empty, or of another cluster, is never taken for the truth.
func TestWrongStoreChangesNothing(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	unlucky := []string{"--cluster", "log"} // a name that the store uses itself, below a path that looks like a segment
	c.Store = filepath.Join(t.TempDir(), "000000000001-snapshots")
	c.SealFlags = append(c.SealFlags, unlucky...)
	c.Start()
	site := filepath.Join(t.TempDir(), "etcd")
	follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", site)...)
	last := c.Put("/a", "1")
	standbyHas(t, site, last)
	wait.Until(t, "the follower has reported its standby", follower.Saying("the standby is ready")) // until then, a signal interrupts it
	follower.AskToEnd()
	follower.UntilEnded()
	c.Stop()

	right := c.Store
	c.Store = t.TempDir()
	fresh := filepath.Join(t.TempDir(), "data")
	c.ExpectFailure(2, []string{"restore", "now", "--data-dir", fresh}, "no backup")
	if _, err := os.Stat(fresh); err == nil {
		t.Errorf("%s was made from an empty store", fresh)
	}
	c.ExpectFailure(2, []string{"restore", "now", "--data-dir", site}, fmt.Sprintf("restore the standby at revision %d", last))
	c.ExpectFailure(2, []string{"restore", "follow", "--data-dir", site},
		"already contains a standby copy of cluster log, so it cannot be used for cluster default")
	standbyHas(t, site, last)

	other := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	other.SealFlags, other.Store = c.SealFlags, c.Store
	other.Save()
	c.Store = right
	c.Start()
	follower = e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", site)...)
	standbyHas(t, site, c.Put("/b", "after the backup of the other cluster"))
	follower.Kill()
	other.ExpectFailure(2, []string{"restore", "now", "--data-dir", site}, "lineage's newest backup is older than the standby")

	c.ExpectFailure(11, []string{"restore", "now", "--data-dir", c.Members[0].DataDir}, "in use by a running etcd")
	c.ExpectFailure(11, []string{"restore", "follow", "--data-dir", c.Members[0].DataDir}, "already contains etcd data")
	if now := c.Get("now"); now.Value(t, "/a") != "1" {
		t.Errorf("now has %q", now.Records)
	}
}

// TestPruneKeepsThePromisedMoments_long prunes with the default period of moments, and with none.
func TestPruneKeepsThePromisedMoments_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	var revisions []int64
	for i := range 3 {
		revisions = append(revisions, c.PutStored("/a", fmt.Sprint(i)))
		_, err := c.Client.Compact(t.Context(), c.PutStored("/a", "no backup has the one before"), clientv3.WithCompactPhysical())
		if err != nil {
			t.Fatal(err)
		}
		c.PutStored("/b", "")
		c.Save()
	}
	c.Stop()
	ids := e2etest.BackupIDs(t, c.Store)

	out := e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "prune", "--keep-last=1", "--apply")...)
	left := e2etest.BackupIDs(t, c.Store)
	if fmt.Sprint(left) != fmt.Sprint([]string{ids[0], ids[3]}) || strings.Contains(out, "changes of revisions") {
		t.Errorf("of %v, %v are left\n%s", ids, left, out)
	}
	for i, revision := range revisions {
		if got := c.At(revision).Value(t, "/a"); got != fmt.Sprint(i) {
			t.Errorf("revision %d has %q", revision, got)
		}
	}

	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "prune", "--keep-last=1", "--keep-moments=0", "--apply")...),
		"removed  changes of revisions 2 to ")
	c.ExpectFailure(2, []string{"snapshot", "verify", "--rev", fmt.Sprint(revisions[1])})
	c.Start()
	c.PutStored("/a", "the log goes on")
	if ids := e2etest.BackupIDs(t, c.Store); len(ids) != 1 {
		t.Errorf("backups: %v", ids)
	}
}
