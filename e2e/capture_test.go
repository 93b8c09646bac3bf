package e2e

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

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/replay"
)

// TestAllDisksBurn captures a cluster, loses it, and restores its last moment and earlier ones from the store alone.
func TestAllDisksBurn(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.put("/shop/price", "10")
	c.start()
	long := c.grant(3600)
	c.put("/shop/session", "long", clientv3.WithLease(long))
	before := c.putStored("/shop/price", "12")
	then := time.Now()
	last := c.putStored("/shop/price", "a secret of 14")
	want := hashAt(t, c.client, last)
	c.Kill()
	c.process.askToEnd()
	c.process.hasEnded()
	saysAll(t, c.process.said(), fmt.Sprintf("Captured up to revision %d", last), "etcdha snapshot verify now")
	for _, file := range c.segments() {
		if data, err := os.ReadFile(file); err != nil || strings.Contains(string(data), "/shop") {
			t.Errorf("%s is not encrypted: %v", file, err)
		}
	}

	client, out := serve(t, filepath.Join(t.TempDir(), "data"), c.reading("restore", "now")...)
	saysAll(t, out, fmt.Sprintf("up to %d, of ", last))
	if got := hashAt(t, client, last); got.Hash != want.Hash {
		t.Errorf("HashKV is %08x, was %08x", got.Hash, want.Hash)
	}
	lease, err := client.TimeToLive(t.Context(), long, clientv3.WithAttachedKeys())
	if err != nil || lease.GrantedTTL != 3600 || fmt.Sprintf("%s", lease.Keys) != "[/shop/session]" {
		t.Errorf("the lease is %+v, %v", lease, err)
	}

	if got := c.get("--at", then.Format(time.RFC3339Nano)); got.Revision != before || got.value(t, "/shop/price") != "12" {
		t.Errorf("--at gives revision %d, want %d", got.Revision, before)
	}
	rev := fmt.Sprint(before)
	saysAll(t, mustEtcdha(t, c.reading("snapshot", "extract", "--rev", rev, "--prefix=/shop/price")...), `put -- "/shop/price" "12"`)
	saysAll(t, mustEtcdha(t, c.reading("restore", "rehearse", "latest", "--rev", rev, "--members=1")...), "ok    changes", "Restored and compared", "--rev "+rev)
	c.fails(2, []string{"snapshot", "verify", "--rev", fmt.Sprint(last + 100)}, "the log does not have it either")
	if periods := c.periods(); len(periods) != 1 || periods[0].Last < last {
		t.Errorf("periods: %+v", periods)
	}
	saysAll(t, mustEtcdha(t, c.reading("snapshot", "list", "--history")...), "A restore of now would lose at most the last")
	_, stderr, _ := etcdha(t, c.reading("restore", "latest", "--data-dir", filepath.Join(t.TempDir(), "data"))...)
	saysAll(t, stderr, "type now in place of the backup")
}

func (c *captured) grant(ttl int64) clientv3.LeaseID {
	c.t.Helper()
	lease, err := c.client.Grant(c.t.Context(), ttl)
	if err != nil {
		c.t.Fatal(err)
	}
	return lease.ID
}

// A lease that has long expired when it is replayed loses nothing: its keys are there until the revision at which they went.
func TestExpiredLeaseIsReplayed_long(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.start()
	lease := c.grant(20)
	alive, err := c.client.KeepAlive(t.Context(), lease)
	if err != nil {
		t.Fatal(err)
	}
	<-alive
	held := c.put("/lock", "held", clientv3.WithLease(lease))
	c.caughtUp()
	if err := c.client.Lease.Close(); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the lease has expired", isEmpty(t, c.client))
	c.put("/after", "it")
	c.stop()
	if now := c.get("now"); now.value(t, "/lock") != "" || now.value(t, "/after") != "it" || len(now.leases) > 0 {
		t.Errorf("now has leases %v and records %q", now.leases, now.records)
	}
	if then := c.at(held); then.value(t, "/lock") != "held" || len(then.leases) != 1 || then.leases[0].TTL != 20 {
		t.Errorf("revision %d has leases %v and records %q", held, then.leases, then.records)
	}
	client, _ := serve(t, filepath.Join(t.TempDir(), "data"), c.reading("restore", "--rev", fmt.Sprint(held))...)
	wait.Until(t, "the lease expires again", isEmpty(t, client))
}

// isEmpty returns the condition that a cluster has no keys.
func isEmpty(t *testing.T, client *clientv3.Client) func(context.Context) error {
	return func(context.Context) error {
		all := everything(t, client)
		return wait.That(len(all) == 0, "the cluster has %q", all)
	}
}

// TestAStandbyIsRestored_long follows a store into two data directories, and restores there: with the store, and after it is gone, too.
func TestAStandbyIsRestored_long(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.start()
	first, second := filepath.Join(t.TempDir(), "etcd"), filepath.Join(t.TempDir(), "etcd")
	follow := func(dir string) *daemon { return startCommand(t, c.reading("restore", "follow", "--data-dir", dir)...) }
	follower, killed := follow(first), follow(second)
	standbyHas(t, first, c.put("/a", "1"))
	c.fails(11, []string{"restore", "follow", "--data-dir", first}, "another etcdha follows")
	standbyHas(t, second, c.put("/a", "2"))
	killed.kill()

	// A new backup replaces the standby, and brings what is not in the log.
	must(t, tool("etcd37/etcdctl"), with(c.flags(), "role", "add", "reader")...)
	c.save()
	newest := listed(t, c.store)[1]
	wait.Until(t, "the standby is made of the new backup", follower.saying("the standby is ready", newest))
	if _, err := c.client.Compact(t.Context(), c.putStored("/a", "3"), clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	last := c.put("/b", "the last", clientv3.WithLease(c.grant(3600)))
	c.stop()
	want := hashAt(t, c.client, last)
	c.Kill()

	// A follower that was away goes on, and each host gets the same cluster, with or without a standby.
	again := follow(second)
	wait.Until(t, "the second standby is made of the new backup", again.saying("the standby is ready", newest))
	standbyHas(t, second, last)
	members := []string{"--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380", "--name=a", "--initial-advertise-peer-urls=http://10.0.0.1:2380"}
	data, err := filepath.Glob(filepath.Join(c.store, "*", "*", "snapshots", newest, "db.*"))
	if err != nil || len(data) != 1 {
		t.Fatal(data, err)
	}
	plain := mustEtcdha(t, c.reading(with(members, "restore", newest, "--rev", fmt.Sprint(last), "--data-dir", t.TempDir())...)...)
	must(t, "rm", data[0]) // a restore from the standby does not read it
	standby, stderr, _ := etcdha(t, c.reading(with(members, "restore", "now", "--data-dir", second)...)...)
	token := regexp.MustCompile(`token +\S+`)
	if a, b := token.FindString(plain), token.FindString(standby); a == "" || a != b || strings.Contains(stderr, "damaged") {
		t.Errorf("%s without a standby, %s with it\n%s", a, b, stderr)
	}
	saysAll(t, standby, fmt.Sprintf("etcdha restore %s --store %s --rev %d ", newest, c.store, last))
	again.hasEnded()
	saysAll(t, again.said(), "A member was restored")

	standbyHas(t, first, last)
	if err := os.RemoveAll(c.store); err != nil {
		t.Fatal(err)
	}
	client, out := serve(t, first, c.reading("restore", "now")...)
	saysAll(t, out, "the store does not answer: using the standby")
	if got := hashAt(t, client, last); got.Hash != want.Hash || got.CompactRevision != want.CompactRevision {
		t.Errorf("HashKV is %v, was %v", got, want)
	}
	if roles, err := client.RoleList(t.Context()); err != nil || fmt.Sprint(roles.Roles) != "[reader]" {
		t.Errorf("roles: %v, %v", roles, err)
	}
	follower.hasEnded()
}

// TestALogIsMergedWhileItGrows_long writes until a capture has merged segments in a bucket, beside a follower.
func TestALogIsMergedWhileItGrows_long(t *testing.T) {
	t.Parallel()
	server := startS3(t)
	server.MakeBucket(t, "changes")
	c := newCaptured(t, startCluster(t, "37", 1))
	c.store = server.URL("changes", "etcd").String()
	c.start()
	site := filepath.Join(t.TempDir(), "etcd")
	follower := startCommand(t, c.reading("restore", "follow", "--data-dir", site)...)
	first := c.put("/a", "the first")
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
	for _, name := range []string{"000000000040", "000000000080", "000000000120", "000000000001-000000000064-"} {
		wait.Until(t, name+" is in the log", func(context.Context) error {
			c.put("/a", "another one")
			return has(name, true)
		})
	}
	wait.Until(t, "its parts are deleted", func(context.Context) error { return has("000000000064", false) })
	standbyHas(t, site, c.putStored("/a", "the last"))
	if got := c.at(first).value(t, "/a"); got != "the first" {
		t.Errorf("revision %d has %q", first, got)
	}
	if p := c.periods(); len(p) != 1 || c.process.says("not merged") || follower.says("damaged") {
		t.Errorf("periods: %+v", p)
	}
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
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	unlucky := []string{"--cluster", "log"} // a name that the store uses itself, below a path that looks like a segment
	c.store = filepath.Join(t.TempDir(), "000000000001-snapshots")
	c.sealing = append(c.sealing, unlucky...)
	c.start()
	site := filepath.Join(t.TempDir(), "etcd")
	follower := startCommand(t, c.reading("restore", "follow", "--data-dir", site)...)
	last := c.put("/a", "1")
	standbyHas(t, site, last)
	follower.askToEnd()
	follower.hasEnded()
	c.stop()

	right := c.store
	c.store = t.TempDir()
	fresh := filepath.Join(t.TempDir(), "data")
	c.fails(2, []string{"restore", "now", "--data-dir", fresh}, "no backup")
	if _, err := os.Stat(fresh); err == nil {
		t.Errorf("%s was made from an empty store", fresh)
	}
	c.fails(2, []string{"restore", "now", "--data-dir", site}, fmt.Sprintf("now is the standby, at revision %d", last))
	c.fails(2, []string{"restore", "follow", "--data-dir", site}, "is the standby of cluster log, not of default")
	standbyHas(t, site, last)

	other := newCaptured(t, startCluster(t, "37", 1))
	other.sealing, other.store = c.sealing, c.store
	other.save()
	c.store = right
	c.start()
	follower = startCommand(t, c.reading("restore", "follow", "--data-dir", site)...)
	standbyHas(t, site, c.put("/b", "after the backup of the other cluster"))
	follower.kill()
	other.fails(2, []string{"restore", "now", "--data-dir", site}, "whose newest backup is older than the standby")

	c.fails(11, []string{"restore", "now", "--data-dir", c.Members[0].DataDir}, "in use by a running etcd")
	c.fails(11, []string{"restore", "follow", "--data-dir", c.Members[0].DataDir}, "already has a member")
	if now := c.get("now"); now.value(t, "/a") != "1" {
		t.Errorf("now has %q", now.records)
	}
}

// TestPruneKeepsThePromisedMoments_long prunes with and without a promise.
func TestPruneKeepsThePromisedMoments_long(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.start()
	var revisions []int64
	for i := range 3 {
		revisions = append(revisions, c.putStored("/a", fmt.Sprint(i)))
		if _, err := c.client.Compact(t.Context(), c.putStored("/a", "no backup has the one before"), clientv3.WithCompactPhysical()); err != nil {
			t.Fatal(err)
		}
		c.putStored("/b", "")
		c.save()
	}
	c.stop()
	ids := listed(t, c.store)

	out := mustEtcdha(t, c.reading("snapshot", "prune", "--keep-moments=7d", "--apply")...)
	if left := listed(t, c.store); fmt.Sprint(left) != fmt.Sprint([]string{ids[0], ids[3]}) || strings.Contains(out, "changes of revisions") {
		t.Errorf("of %v, %v are left\n%s", ids, left, out)
	}
	for i, revision := range revisions {
		if got := c.at(revision).value(t, "/a"); got != fmt.Sprint(i) {
			t.Errorf("revision %d has %q", revision, got)
		}
	}

	saysAll(t, mustEtcdha(t, c.reading("snapshot", "prune", "--keep-last=1", "--apply")...), "removed  changes of revisions 2 to ")
	c.fails(2, []string{"snapshot", "verify", "--rev", fmt.Sprint(revisions[1])})
	c.start()
	c.putStored("/a", "the log goes on")
	if ids := listed(t, c.store); len(ids) != 1 {
		t.Errorf("backups: %v", ids)
	}
}
