package capture

import (
	"context"
	"fmt"
	"net/http"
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
	"github.com/etcdha/etcdha/internal/testing/faultproxy"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage/seal"
)

// A damaged segment is named, with the newest moment before it. A damaged backup costs nothing while there is an older one.
func TestDamageInALog_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	c.PutStored("/a", "1")
	c.Save()
	second := c.PutStored("/a", "2")
	third := c.PutStored("/a", "3")
	last := c.Put("/a", "4")
	c.Stop()
	then := c.Periods()[0].Until
	middle, end := c.SegmentOf(third), c.SegmentOf(last)
	verify := []string{"snapshot", "verify", "now"}
	provable := func(revision int64) string {
		return fmt.Sprintf("the newest verifiable moment is --rev %d\n", revision)
	}

	for name, damage := range map[string]struct {
		file   string
		do     func(file string) error
		proven int64
	}{
		"a changed byte in the last one": {end, func(file string) error { return e2etest.FlipByte(file, e2etest.FileSize(t, file)-20) }, third},
		"a changed header":               {end, func(file string) error { return e2etest.FlipByte(file, 60) }, third},
		"a segment that was cut off":     {middle, func(file string) error { return os.Truncate(file, e2etest.FileSize(t, file)-1) }, second},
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
		c.ExpectFailure(10, verify, "log/"+filepath.Base(damage.file), provable(damage.proven))
		c.ExpectFailure(10, []string{"restore", "--rev", fmt.Sprint(last), "--data-dir", filepath.Join(t.TempDir(), "data")},
			provable(damage.proven))
		c.ExpectFailure(10, []string{"snapshot", "verify", "--at", then.Format(time.RFC3339Nano)}, "log/"+filepath.Base(damage.file))
		if got := c.At(damage.proven); got.Revision != damage.proven {
			t.Errorf("%s: revision %d", name, got.Revision)
		}
		e2etest.WriteFile(t, damage.file, string(whole))
	}

	ids := e2etest.BackupIDs(t, c.Store)
	site := filepath.Join(t.TempDir(), "etcd")
	for _, name := range []string{"db.zst.age", "manifest.json"} {
		if err := e2etest.FlipByte(filepath.Join(filepath.Dir(filepath.Dir(end)), "snapshots", ids[1], name), 300); err != nil {
			t.Fatal(err)
		}
		out := e2etest.MustEtcdha(t, c.ReadArgs(verify...)...)
		e2etest.ExpectAll(t, out, ids[0], fmt.Sprintf("up to %d", last))
		follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", site)...)
		standbyHas(t, site, last)
		follower.Kill()
	}

	// It is an error if it has more than the log: in a lineage of its own, as after a damaged backup, or in the same one.
	for range 2 {
		c.Put("/a", "only in a backup")
		id := regexp.MustCompile(`Backup (\S+)`).FindStringSubmatch(e2etest.MustEtcdha(t, c.WriteArgs("snapshot", "save")...))[1]
		newest, _ := filepath.Glob(filepath.Join(c.Store, "*", "*", "snapshots", id))
		if err := e2etest.FlipByte(filepath.Join(newest[0], "manifest.json"), 300); err != nil {
			t.Fatal(err)
		}
		c.ExpectFailure(10, verify, id+" is newer than the change log", provable(last))
		e2etest.MustRun(t, "rm", "-rf", newest[0], filepath.Join(filepath.Dir(filepath.Dir(end)), "snapshots", ids[1]))
	}

	// A capture that finds the damage takes a backup after it.
	if err := os.Remove(middle); err != nil {
		t.Fatal(err)
	}
	c.Start()
	c.PutStored("/a", "5")
	e2etest.ExpectAll(t, c.Process.Log(), "taking a backup for the capture")
}

// A db that differs from the HashKV of the cluster is refused, whatever the cause.
func TestAWrongHashEndsAReplay_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	proven := c.Put("/a", "1")
	c.Start()
	last := c.Put("/a", "2")
	c.Stop()
	log := c.Log()
	index, err := log.Index(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wrong := &changelog.Segment{Header: changelog.Header{First: last + 1, Last: last, Since: time.Now(), Until: time.Now()}}
	wrong.HashKV = &changelog.Hash{Hash: e2etest.HashAt(t, c.Client, last).Hash + 1, Revision: last}
	if err := log.Append(t.Context(), index.End, wrong, seal.Options{}, nil); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "data")
	c.ExpectFailure(10, []string{"restore", "now", "--data-dir", dir},
		fmt.Sprintf("HashKV at revision %d is", last), fmt.Sprintf("--rev %d\n", proven))
	follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", dir)...)
	wait.Until(t, "the follower warns", follower.Saying("the standby is not", "HashKV at revision"))
	if _, stderr, code := e2etest.Etcdha(t, "restore", "now", "--data-dir", dir); code != 10 {
		t.Errorf("a restore of the standby: exit %d\n%s", code, stderr)
	}
	for _, forced := range [][]string{{"restore", "now"}, c.ReadArgs("restore", "now")} {
		copied := filepath.Join(t.TempDir(), "data")
		e2etest.MustRun(t, "cp", "-a", dir, copied)
		e2etest.ExpectAll(t, e2etest.MustEtcdha(t, e2etest.With(forced, "--data-dir", copied, "--skip-hash-check")...), "NOT PROVEN")
	}

	// The next HashKV proves the standby again.
	c.Put("/a", "3")
	c.Start()
	wait.Until(t, "the follower is content", follower.Saying("the standby follows again"))
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, "restore", "now", "--data-dir", dir),
		fmt.Sprintf("matched 1 time, most recently at revision %d", last+1))
}

// Revisions that were compacted before they were captured are a hole, after which there is a backup at once.
func TestCompactionBeforeCaptureLeavesAHole(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	before := c.Put("/a", "captured")
	c.Stop()

	lost := c.Put("/a", "lost")
	compacted := c.Put("/a", "in the next backup")
	if _, err := c.Client.Compact(t.Context(), compacted, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}

	kept := filepath.Join(t.TempDir(), "sa.key")
	e2etest.WriteFile(t, kept, "a key")
	c.SealFlags = e2etest.With(c.SealFlags, "--with-files", kept)
	c.Start()
	last := c.PutStored("/a", "captured again")

	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("restore", "files", "latest")...), kept)
	e2etest.ExpectAll(t, c.Process.Log(), fmt.Sprintf("the cluster compacted revisions %d to %d before they were captured", lost,
		compacted))

	p := c.Periods()
	if len(p) != 2 {
		t.Fatalf("got the periods %+v, want 2", p)
	}
	expect.Equal(t, "last revision before the gap", p[0].Last, before)
	expect.Equal(t, "first revision after the gap", p[1].First, compacted)
	expect.Equal(t, "last revision", p[1].Last, last)

	c.ExpectFailure(2, []string{"snapshot", "verify", "--rev", fmt.Sprint(lost)}, "the change log does not cover that moment")
	if got := c.At(before).Value(t, "/a"); got != "captured" {
		t.Errorf("before the hole: %q", got)
	}
}

// A cluster whose disk was set back gives the revisions of its log to other changes. They are never mixed.
func TestHistoryThatWentBack_long(t *testing.T) {
	t.Parallel()
	for name, changes := range map[string]int{"behind its log": 1, "past its log": 5} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
			m, changer := c.Members[0], &changer{Capture: c}
			c.Start()
			c.PutStored("/a", "in both")
			c.KillMember(m)
			e2etest.MustRun(t, "cp", "-a", m.DataDir, m.DataDir+".old")
			changer.restart(m)
			for range 3 {
				c.Put("/lost", "with the disk")
			}
			c.Stop()
			c.KillMember(m)
			e2etest.MustRun(t, "rm", "-r", m.DataDir)
			e2etest.MustRun(t, "mv", m.DataDir+".old", m.DataDir)
			changer.restart(m)
			for range changes {
				c.Put("/other", "history")
			}

			c.Process = e2etest.StartEtcdha(t, c.WriteArgs("snapshot", "capture")...)
			wait.Until(t, "a backup is taken", c.Process.Saying("backup taken"))
			e2etest.ExpectAll(t, c.Process.Log(), "the cluster has reverted to an earlier state")
			if now := c.Get("now"); now.Value(t, "/lost") != "with the disk" || now.Value(t, "/other") != "" {
				t.Errorf("before the new backup is accepted, now has %q", now.Records)
			}
			e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "accept", e2etest.BackupIDs(t, c.Store)[1])...)
			c.PutStored("/a", "in the new lineage")
			if p := c.Periods(); len(p) != 2 || p[0].Lineage == p[1].Lineage {
				t.Errorf("periods: %+v", p)
			}
		})
	}
}

// While its store is away, a capture keeps nothing. Then it, or another one, goes on without a hole.
func TestCaptureOutlastsItsStore_long(t *testing.T) {
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "changes")
	proxy := server.NewProxy(t)
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = proxy.URL("changes", "etcd", "retries=1").String()
	proxy.Plan(faultproxy.Fault{
		Kind:  faultproxy.ResetBefore,
		Nth:   1,
		Times: -1,
		Match: func(r *http.Request) bool { return r.Method == http.MethodDelete || r.URL.Query().Has("delete") },
	})
	refused := e2etest.StartEtcdha(t, c.WriteArgs("snapshot", "capture")...)
	wait.Until(t, "the capture names its rights", refused.Saying("needs permission to delete objects under"))
	refused.Kill()
	proxy.Plan()
	first := c.Start()
	c.PutStored("/a", "1")

	proxy.Plan(faultproxy.Fault{Kind: faultproxy.ResetBefore, Nth: 1, Times: -1, Match: func(*http.Request) bool { return true }})
	for i := range 40 { // more than a segment holds
		c.Put(fmt.Sprint("/large/", i), strings.Repeat("x", 300<<10))
	}
	wait.Until(t, "the capture warns", first.Saying("the capture was interrupted"))
	away := time.Now()
	proxy.Plan()
	c.UntilCaughtUp()
	_, stderr, _ := e2etest.Etcdha(t, c.ReadArgs("snapshot", "verify", "--at", away.Format(time.RFC3339Nano))...)
	e2etest.ExpectAll(t, stderr, "some writes from before the requested time may be missing")

	second := e2etest.StartEtcdha(t, c.WriteArgs("snapshot", "capture")...)
	wait.Until(t, "one of two captures yields", func(context.Context) error {
		c.Put("/a", "again")
		yields := first.Says("another capture is writing") || second.Says("another capture is writing")
		return wait.That(yields, "the first log ends with\n%s\nand the second with\n%s", first.LastLines(), second.LastLines())
	})
	c.UntilCaughtUp()
	if p := c.Periods(); len(p) != 1 || p[0].Backups != 1 {
		t.Errorf("periods: %+v", p)
	}
}

// The capture of a cluster with authentication logs in, and signs what it stores.
func TestCaptureWithKeys(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.EnableAuth(t)
	dir := t.TempDir()
	for _, name := range []string{"own", "other"} {
		e2etest.MustRun(t, "openssl", "genpkey", "-algorithm", "ed25519", "-out", filepath.Join(dir, name))
		e2etest.MustRun(t, "openssl", "pkey", "-in", filepath.Join(dir, name), "-pubout", "-out", filepath.Join(dir, name+".pub"))
	}
	sealing := c.SealFlags
	c.SealFlags, c.OpenFlags = e2etest.With(sealing, "--sign-key", filepath.Join(dir, "own")), e2etest.With(c.OpenFlags,
		"--verify-key", filepath.Join(dir, "own.pub"))
	c.Start()
	signed := c.Put("/a", "signed", clientv3.WithLease(c.Grant(3600)))
	c.Stop()

	c.SealFlags = e2etest.With(sealing, "--sign-key", filepath.Join(dir, "other"))
	c.Put("/a", "forged")
	c.Start()
	c.ExpectFailure(10, []string{"snapshot", "verify", "now"}, "not signed by any of the given keys", fmt.Sprintf("--rev %d\n", signed))

	// The new keys alone are enough, and a capture without any is refused.
	c.OpenFlags[len(c.OpenFlags)-1] = filepath.Join(dir, "other.pub")
	c.PutStored("/a", "signed again")
	c.ExpectFailure(2, e2etest.With(c.Flags(), "snapshot", "capture"), "unencrypted beside the encrypted backup")
	c.OpenFlags = nil
	c.ExpectFailure(1, []string{"snapshot", "verify", "now"}, "give an identity")
}

// A segment that a follower has read is replaced, as by two writers on a server without conditional writes. The store is sound, and
// both the follower and a restore leave the standby for it.
func TestAStandbyThatDoesNotFit_long(t *testing.T) {
	t.Parallel()
	c, site := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1)), t.TempDir()
	c.Start("--interval=100ms")
	follow := c.ReadArgs("restore", "follow", "--data-dir", site)
	follower, read := e2etest.StartEtcdha(t, follow...), c.Put("/a", "1")
	standbyHas(t, site, read)
	follower.Kill()
	c.Stop()
	e2etest.MustRun(t, "rm", c.Segments()[slices.Index(c.Segments(), c.SegmentOf(read)):]...)
	c.Start("--interval=100ms")
	last := c.PutStored("/a", "2")

	copied := filepath.Join(t.TempDir(), "data")
	e2etest.MustRun(t, "cp", "-a", site, copied)
	c.ExpectFailure(0, []string{"restore", "now", "--data-dir", copied},
		"the standby cannot be used: falling back to the backup and the change log")
	e2etest.StartEtcdha(t, follow...)
	standbyHas(t, site, last)
}
