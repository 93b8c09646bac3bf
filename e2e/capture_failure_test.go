package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage/seal"
)

// A damaged segment is named, with the newest moment before it. A damaged backup costs nothing while there is an older one.
func TestDamageInALog_long(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.start()
	c.putStored("/a", "1")
	c.save()
	second := c.putStored("/a", "2")
	third := c.putStored("/a", "3")
	last := c.put("/a", "4")
	c.stop()
	then := c.periods()[0].Until
	middle, end := c.segmentOf(third), c.segmentOf(last)
	verify := []string{"snapshot", "verify", "now"}
	provable := func(revision int64) string {
		return fmt.Sprintf("the newest moment that can be proven: --rev %d\n", revision)
	}

	for name, damage := range map[string]struct {
		file   string
		do     func(file string) error
		proven int64
	}{
		"a changed byte in the last one": {end, func(file string) error { return flipByte(file, fileSize(t, file)-20) }, third},
		"a changed header":               {end, func(file string) error { return flipByte(file, 60) }, third},
		"a segment that was cut off":     {middle, func(file string) error { return os.Truncate(file, fileSize(t, file)-1) }, second},
		"a missing segment":              {middle, os.Remove, second},
	} {
		t.Log(name)
		whole, err := os.ReadFile(damage.file)
		if err == nil {
			err = damage.do(damage.file)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.fails(10, verify, "log/"+filepath.Base(damage.file), provable(damage.proven))
		c.fails(10, []string{"restore", "--rev", fmt.Sprint(last), "--data-dir", filepath.Join(t.TempDir(), "data")}, provable(damage.proven))
		c.fails(10, []string{"snapshot", "verify", "--at", then.Format(time.RFC3339Nano)}, "log/"+filepath.Base(damage.file))
		if got := c.at(damage.proven); got.Revision != damage.proven {
			t.Errorf("%s: revision %d", name, got.Revision)
		}
		write(t, damage.file, string(whole))
	}

	ids := listed(t, c.store)
	site := filepath.Join(t.TempDir(), "etcd")
	for _, name := range []string{"db.zst.age", "manifest.json"} {
		if err := flipByte(filepath.Join(filepath.Dir(filepath.Dir(end)), "snapshots", ids[1], name), 300); err != nil {
			t.Fatal(err)
		}
		out := mustEtcdha(t, c.reading(verify...)...)
		saysAll(t, out, ids[0], fmt.Sprintf("up to %d", last))
		follower := startCommand(t, c.reading("restore", "follow", "--data-dir", site)...)
		standbyHas(t, site, last)
		follower.kill()
	}

	// It is an error if it has more than the log: in a lineage of its own, as after a damaged backup, or in the same one.
	for range 2 {
		c.put("/a", "only in a backup")
		id := regexp.MustCompile(`Backup (\S+)`).FindStringSubmatch(mustEtcdha(t, c.writing("snapshot", "save")...))[1]
		newest, _ := filepath.Glob(filepath.Join(c.store, "*", "*", "snapshots", id))
		if err := flipByte(filepath.Join(newest[0], "manifest.json"), 300); err != nil {
			t.Fatal(err)
		}
		c.fails(10, verify, id+" is newer than the log", provable(last))
		must(t, "rm", "-rf", newest[0], filepath.Join(filepath.Dir(filepath.Dir(end)), "snapshots", ids[1]))
	}

	// A capture that finds the damage takes a backup after it.
	if err := os.Remove(middle); err != nil {
		t.Fatal(err)
	}
	c.start()
	c.putStored("/a", "5")
	saysAll(t, c.process.said(), "taking a backup for the capture")
}

// A db that differs from the HashKV of the cluster is refused, whatever the cause.
func TestAWrongHashEndsAReplay_long(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	proven := c.put("/a", "1")
	c.start()
	last := c.put("/a", "2")
	c.stop()
	log := c.log()
	index, err := log.Index(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wrong := &changelog.Segment{Header: changelog.Header{First: last + 1, Last: last, Since: time.Now(), Until: time.Now()}}
	wrong.HashKV = &changelog.Hash{Hash: hashAt(t, c.client, last).Hash + 1, Revision: last}
	if err := log.Append(t.Context(), index.End, wrong, seal.Options{}, nil); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "data")
	c.fails(10, []string{"restore", "now", "--data-dir", dir}, fmt.Sprintf("HashKV at revision %d is", last), fmt.Sprintf("--rev %d\n", proven))
	follower := startCommand(t, c.reading("restore", "follow", "--data-dir", dir)...)
	wait.Until(t, "the follower warns", follower.saying("the standby is not", "HashKV at revision"))
	if _, stderr, code := etcdha(t, "restore", "now", "--data-dir", dir); code != 10 {
		t.Errorf("a restore of the standby: exit %d\n%s", code, stderr)
	}
	for _, forced := range [][]string{{"restore", "now"}, c.reading("restore", "now")} {
		copied := filepath.Join(t.TempDir(), "data")
		must(t, "cp", "-a", dir, copied)
		saysAll(t, mustEtcdha(t, with(forced, "--data-dir", copied, "--skip-hash-check")...), "NOT PROVEN")
	}

	// The next HashKV proves the standby again.
	c.put("/a", "3")
	c.start()
	wait.Until(t, "the follower is content", follower.saying("the standby follows again"))
	saysAll(t, mustEtcdha(t, "restore", "now", "--data-dir", dir), fmt.Sprintf("matched 1 time, last at %d", last+1))
}

// Revisions that were compacted before they were captured are a hole, after which there is a backup at once.
func TestAGapIsAHole(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.start()
	before := c.put("/a", "captured")
	c.stop()
	lost := c.put("/a", "lost")
	compacted := c.put("/a", "in the next backup")
	if _, err := c.client.Compact(t.Context(), compacted, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	kept := filepath.Join(t.TempDir(), "sa.key")
	write(t, kept, "a key")
	c.sealing = with(c.sealing, "--with-files", kept)
	c.start()
	last := c.putStored("/a", "captured again")
	saysAll(t, mustEtcdha(t, c.reading("restore", "files", "latest")...), kept)
	saysAll(t, c.process.said(), fmt.Sprintf("the cluster has compacted revisions %d to %d before they were captured", lost, compacted))
	if p := c.periods(); len(p) != 2 || p[0].Last != before || p[1].First != compacted || p[1].Last != last {
		t.Errorf("periods: %+v", p)
	}
	c.fails(2, []string{"snapshot", "verify", "--rev", fmt.Sprint(lost)}, "the log does not have it either")
	if got := c.at(before).value(t, "/a"); got != "captured" {
		t.Errorf("before the hole: %q", got)
	}
}

// A cluster whose disk was set back gives the revisions of its log to other changes. They are never mixed.
func TestHistoryThatWentBack_long(t *testing.T) {
	t.Parallel()
	for name, changes := range map[string]int{"behind its log": 1, "past its log": 5} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCaptured(t, startCluster(t, "37", 1))
			m, changer := c.Members[0], &changer{captured: c}
			c.start()
			c.putStored("/a", "in both")
			c.KillMember(m)
			must(t, "cp", "-a", m.DataDir, m.DataDir+".old")
			changer.restart(m)
			for range 3 {
				c.put("/lost", "with the disk")
			}
			c.stop()
			c.KillMember(m)
			must(t, "rm", "-r", m.DataDir)
			must(t, "mv", m.DataDir+".old", m.DataDir)
			changer.restart(m)
			for range changes {
				c.put("/other", "history")
			}

			c.process = startCommand(t, c.writing("snapshot", "capture")...)
			wait.Until(t, "a backup is taken", c.process.saying("backup taken"))
			saysAll(t, c.process.said(), "the history of the cluster went back")
			if now := c.get("now"); now.value(t, "/lost") != "with the disk" || now.value(t, "/other") != "" {
				t.Errorf("before the new backup is accepted, now has %q", now.records)
			}
			mustEtcdha(t, c.reading("snapshot", "accept", listed(t, c.store)[1])...)
			c.putStored("/a", "in the new lineage")
			if p := c.periods(); len(p) != 2 || p[0].Lineage == p[1].Lineage {
				t.Errorf("periods: %+v", p)
			}
		})
	}
}

// While its store is away, a capture keeps nothing. Then it, or another one, goes on without a hole.
func TestCaptureOutlastsItsStore_long(t *testing.T) {
	t.Parallel()
	server := startS3(t)
	server.MakeBucket(t, "changes")
	proxy := server.NewProxy(t)
	c := newCaptured(t, startCluster(t, "37", 1))
	c.store = proxy.URL("changes", "etcd", "retries=1").String()
	proxy.Plan(faultproxy.Fault{Kind: faultproxy.ResetBefore, Nth: 1, Times: -1, Match: func(r *http.Request) bool { return r.Method == http.MethodDelete }})
	refused := startCommand(t, c.writing("snapshot", "capture")...)
	wait.Until(t, "the capture names its rights", refused.saying("needs the right to delete below"))
	refused.kill()
	proxy.Plan()
	first := c.start()
	c.putStored("/a", "1")

	proxy.Plan(faultproxy.Fault{Kind: faultproxy.ResetBefore, Nth: 1, Times: -1, Match: func(*http.Request) bool { return true }})
	for i := range 40 { // more than a segment holds
		c.put(fmt.Sprint("/large/", i), strings.Repeat("x", 300<<10))
	}
	wait.Until(t, "the capture warns", first.saying("the capture is interrupted"))
	away := time.Now()
	proxy.Plan()
	c.caughtUp()
	_, stderr, _ := etcdha(t, c.reading("snapshot", "verify", "--at", away.Format(time.RFC3339Nano))...)
	saysAll(t, stderr, "nothing was captured at that time")

	second := startCommand(t, c.writing("snapshot", "capture")...)
	wait.Until(t, "one of two captures yields", func(context.Context) error {
		c.put("/a", "again")
		yields := first.says("another capture writes") || second.says("another capture writes")
		return wait.That(yields, "the first log ends with\n%s\nand the second with\n%s", first.lastLines(), second.lastLines())
	})
	c.caughtUp()
	if p := c.periods(); len(p) != 1 || p[0].Backups != 1 {
		t.Errorf("periods: %+v", p)
	}

	server.MakeLockBucket(t, "locked")
	c.store = server.URL("locked", "etcd").String()
	_, stderr, code := etcdha(t, c.writing("snapshot", "capture", "--s3-lock-mode=GOVERNANCE", "--s3-lock-for=1h")...)
	if code != 2 || !strings.Contains(stderr, "locks its objects") {
		t.Errorf("exit %d\n%s", code, stderr)
	}
}

// The capture of a cluster with authentication logs in, and signs what it stores.
func TestCaptureWithKeys(t *testing.T) {
	t.Parallel()
	c := newCaptured(t, startCluster(t, "37", 1))
	c.enableAuth(t)
	dir := t.TempDir()
	for _, name := range []string{"own", "other"} {
		must(t, "openssl", "genpkey", "-algorithm", "ed25519", "-out", filepath.Join(dir, name))
		must(t, "openssl", "pkey", "-in", filepath.Join(dir, name), "-pubout", "-out", filepath.Join(dir, name+".pub"))
	}
	sealing := c.sealing
	c.sealing, c.opening = with(sealing, "--sign-key", filepath.Join(dir, "own")), with(c.opening, "--verify-key", filepath.Join(dir, "own.pub"))
	c.start()
	signed := c.put("/a", "signed", clientv3.WithLease(c.grant(3600)))
	c.stop()

	c.sealing = with(sealing, "--sign-key", filepath.Join(dir, "other"))
	c.put("/a", "forged")
	c.start()
	c.fails(10, []string{"snapshot", "verify", "now"}, "signed by none of the 1 keys", fmt.Sprintf("--rev %d\n", signed))
	c.opening = nil
	c.fails(1, []string{"snapshot", "verify", "now"}, "give an identity")
}
