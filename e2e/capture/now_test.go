package capture

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// After a restore to an earlier moment that keeps the revisions, both histories are listed and can be restored, and now says which
// one it is.
func TestAFork_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	good := c.PutStored("/a", "good")
	before := time.Now().Format(time.RFC3339Nano)
	c.Put("/a", "bad")
	abandoned := c.Put("/a", "worse")
	c.Save()
	c.Stop()
	m := c.Members[0]
	c.KillMember(m)
	e2etest.MustEtcdha(t, c.ReadArgs("restore", "--rev", fmt.Sprint(good), "--set-aside", "--data-dir", m.DataDir, "--name", m.Name,
		"--bump-revision=0", "--initial-cluster", c.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL)...)
	(&changer{Capture: c}).restart(m)
	c.Start()

	fork := c.Periods()[1].Lineage
	e2etest.ExpectAll(t, e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "list", "--history")...),
		"fork", fork+" (suspicious)", "selects the previous lineage")
	c.ExpectFailure(0, []string{"snapshot", "verify", "now"}, "'now' is NOT the newest state", "--cluster default/"+fork)
	e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "accept", e2etest.BackupIDs(t, c.Store)[2])...)
	shared := c.PutStored("/a", "new")
	for want, moment := range map[string][]string{
		"good":  {"--at", before},
		"worse": {"--rev", fmt.Sprint(abandoned)},
		"new":   {"--rev", fmt.Sprint(shared)},
	} {
		if got := c.Get(e2etest.With(moment, c.Flags()...)...).Value(t, "/a"); got != want {
			t.Errorf("%s has %q, want %q", moment, got, want)
		}
	}
	c.Kill()
	c.ExpectFailure(2, e2etest.With(c.Flags(), "snapshot", "verify", "--rev", fmt.Sprint(shared)),
		"that moment exists in several lineages", "first): --cluster default/"+fork)

	// The restore is undone. The old lineage is the newest one again, and a segment that is deleted comes back.
	c.Process.Kill()
	e2etest.MustRun(t, "sh", "-c", `cd "$0" && rm -r member && mv member.* member`, m.DataDir)
	(&changer{Capture: c}).restart(m)
	c.Start("--interval=100ms")
	e2etest.MustRun(t, "rm", c.SegmentOf(c.PutStored("/a", "undone")))
	c.UntilCaughtUp()
	if p := c.Periods(); p[len(p)-1].Lineage == fork {
		t.Errorf("periods: %+v", p)
	}
}

// A host whose clock is behind captures a restored cluster. Its lineage is offered first, although its first backup has an earlier date.
func TestNewLineageWithALateClock_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Put("/a", "old")
	c.Save()
	m := c.Members[0]
	c.KillMember(m)
	e2etest.MustEtcdha(t, c.ReadArgs("restore", "latest", "--set-aside", "--data-dir", m.DataDir, "--name", m.Name,
		"--initial-cluster", c.InitialCluster(), "--initial-advertise-peer-urls", m.PeerURL)...)
	(&changer{Capture: c}).restart(m)
	revision := c.Put("/a", "new")
	farBehind := startWithClock(t, -time.Hour, c.WriteArgs("snapshot", "capture")...)
	wait.Until(t, "the capture does not wait for an hour", farBehind.Saying("msg=capturing"))
	e2etest.ExpectAll(t, farBehind.Log(), "a restore will offer that lineage first", "--cluster default/")
	farBehind.Kill()

	capture := startWithClock(t, -15*time.Second, c.WriteArgs("snapshot", "capture")...)
	wait.Until(t, "the capture works", capture.Saying("msg=capturing"))
	ids := e2etest.BackupIDs(t, c.Store)
	if !strings.Contains(ids[len(ids)-1], fmt.Sprintf("-r%d-", revision)) {
		t.Errorf("the newest of %s is not of the restored cluster, which is at revision %d", ids, revision)
	}
}

// A capture takes a backup when a role is added or its backup is found damaged,
// and moves to the lineage that a save begins after a damaged manifest.
func TestACaptureFollowsUsersAndBackups_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start("--interval=100ms")
	if _, err := c.Client.RoleAdd(t.Context(), "reader"); err != nil {
		t.Fatal(err)
	}
	untilBackups(c, 2)
	client, _ := e2etest.RestoreAndServe(t, filepath.Join(t.TempDir(), "data"), c.ReadArgs("restore", "now")...)
	if roles, err := client.RoleList(t.Context()); err != nil || fmt.Sprint(roles.Roles) != "[reader]" {
		t.Errorf("roles: %v, %v", roles, err)
	}

	damageNewest := func(name string) {
		files, _ := filepath.Glob(filepath.Join(c.Store, "*", "*", "snapshots", "*", name))
		if err := e2etest.FlipByte(files[len(files)-1], 300); err != nil {
			t.Fatal(err)
		}
	}
	damageNewest("db.zst.age")
	c.ExpectFailure(10, []string{"snapshot", "verify", "latest"})
	untilBackups(c, 3)
	c.PutStored("/a", "the capture has read its new backup")
	damageNewest("manifest.json")
	c.Save()
	wait.Until(t, "the capture follows", c.Process.Saying("belong to another lineage"))
	c.PutStored("/a", "in the new lineage")
	c.ExpectFailure(10, []string{"snapshot", "copy", "--all", "--to", t.TempDir()},
		"only: the change log (the writes saved by snapshot capture) is not copied")
}

// untilBackups waits until the capture has taken so many backups.
func untilBackups(c *e2etest.Capture, n int) {
	wait.Until(c.T, "the capture takes a backup", func(context.Context) error {
		return wait.That(strings.Count(c.Process.Log(), "backup taken") == n, "%s", c.Process.LastLines())
	})
}

// One deletion of many keys is captured. A long backlog is left to a backup, which has its revisions as well.
func TestLargeChanges_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	c.Stop()

	var writers errgroup.Group
	writers.SetLimit(64)
	for revision := range 10_100 {
		writers.Go(func() error {
			var puts []clientv3.Op
			for i := range 10 {
				puts = append(puts, clientv3.OpPut(fmt.Sprintf("/registry/events/default/web-7d9c6b5f4-abcde.%015x%d", revision, i), ""))
			}
			_, err := c.Client.Txn(t.Context()).Then(puts...).Commit()
			return err
		})
	}
	if err := writers.Wait(); err != nil {
		t.Fatal(err)
	}

	e2etest.ExpectAll(t, c.Start().Log(), "would slow down the member")
	// On a busy host, etcd takes longer to apply this than it waits. A repetition deletes nothing, and has the same revision.
	deleted := wait.Etcd(t, func(ctx context.Context) (*clientv3.DeleteResponse, error) {
		return c.Client.Delete(ctx, "/registry/", clientv3.WithPrefix())
	})
	c.UntilCaughtUp()

	p := c.Periods()
	if len(p) != 1 {
		t.Fatalf("got the periods %+v, want one", p)
	}
	expect.Equal(t, "backups of the period", p[0].Backups, 2)
	expect.Equal(t, "last revision", p[0].Last, deleted.Header.Revision)
}

// snapshot log has the times of the capture, and needs neither leases nor the data of a backup.
func TestChangesHaveTheTimesOfTheLog(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start()
	c.PutStored("/registry/secrets/shop/db", "{}")

	before := time.Now()
	if _, err := c.Client.Delete(t.Context(), "/registry/secrets/shop/db"); err != nil {
		t.Fatal(err)
	}
	c.Stop()
	after := time.Now()

	e2etest.MustRun(t, "rm", e2etest.OnlyFile(t, c.Store, "db.zst.age"))
	var changes []struct {
		Change, Name string
		To           time.Time
	}
	e2etest.Unmarshal(t,
		e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "log", "--since", before.Format(time.RFC3339Nano), "-w=json")...), &changes)

	if len(changes) != 1 {
		t.Fatalf("got the changes %+v, want one", changes)
	}
	expect.Equal(t, "change", changes[0].Change, "deleted")
	if at := changes[0].To; at.Before(before) || at.After(after) {
		t.Errorf("the change is dated %s, want a time between %s and %s", at, before, after)
	}
}

const watchingYAML = `
server: {listen: "unix://%s"}
stores: {disk: {url: %q}}
clusters:
- name: default
  endpoints: %s
  tls: %s
  stores: [disk]
  capture: true
  encryption: {recipients: [%s], identityFiles: [%s]}
  rehearsal: {members: 1}
  jobs: {verify: {schedule: "@yearly"}, rehearse: {schedule: "@yearly"}}
`

// The jobs replay the log, and the page shows the follower. All of them notice changes for a recipient that they do not have.
func TestJobsAndFollowerNoticeUnreadableChanges_long(t *testing.T) {
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Start("--interval=100ms")
	last := c.Put("/a", "1")
	c.Stop()
	dir := e2etest.ShortDir(t)
	config, page, probe := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "d"), filepath.Join(dir, "f")
	e2etest.WriteFile(t, config, fmt.Sprintf(watchingYAML, page, c.Store, c.EndpointList(), c.TLSKeys(), c.SealFlags[1], c.OpenFlags[1]))
	once := func(job string, passes bool, want string) {
		t.Helper()
		stdout, stderr, code := e2etest.Etcdha(t, "daemon", "--config", config, "--once", job)
		if (code == 0) != passes || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: exit %d\n%s%s", job, code, stdout, stderr)
		}
	}
	follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", dir, "--listen", "unix://"+probe)...)
	once("verify", true, "1 revision replayed")
	once("rehearse", true, fmt.Sprint("also rehearsed the change log up to revision ", last))
	wait.Until(t, "the follower has reported", func(context.Context) error {
		reports, _ := filepath.Glob(filepath.Join(c.Store, "default", "jobs", "follow", "*.json"))
		return wait.That(len(reports) == 1, "reports: %v", reports)
	})
	e2etest.ExpectAll(t, e2etest.GetFromSocket(t, probe, "/readyz"), fmt.Sprint("at revision ", last))

	c.SealFlags = []string{"--encrypt-to", e2etest.NewKeyring(t).Recipient}
	c.Put("/a", "for another recipient")
	c.Start("--interval=100ms")
	wait.Until(t, "the follower lacks the key", follower.Saying("is encrypted", "give an identity: the private key of SHA256:"))
	e2etest.ExpectAll(t, e2etest.GetFromSocket(t, probe, "/metrics"), `etcdha_standby_ready{cluster="default"} 0`)
	c.Process.Kill()
	once("verify", false, "changes: ")
	others, _ := filepath.Glob(filepath.Join(c.Store, "*", "*", "snapshots", e2etest.BackupIDs(t, c.Store)[1]))
	e2etest.MustRun(t, "rm", "-r", others[0])
	once("verify", false, "changes: ")
	once("rehearse", false, "changes: ")

	daemon := e2etest.StartEtcdha(t, "daemon", "--config", config)
	wait.Until(t, "the daemon captures", daemon.Saying("msg=capturing"))
	c.PutStored("/a", "with the right key again")
	wait.Until(t, "the page shows the second site", func(context.Context) error {
		html := e2etest.GetFromSocket(t, page, "/")
		return wait.That(strings.Contains(html, "Second site") && strings.Contains(html, fmt.Sprintf("revision %d from disk", last)), "%s", html)
	})
}

// A segment takes little more than its own request, and no listing of backups passes through the log.
func TestRequestsOfACapture_long(t *testing.T) {
	t.Parallel()
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "changes")
	proxy := server.NewProxy(t)
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = proxy.URL("changes", "etcd").String()
	c.Start("--interval=200ms")

	count := func(request string) int { return strings.Count(strings.Join(proxy.Requests(), "\n"), request) }
	merges := func(n int) {
		proxy.Plan()
		wait.Until(t, "the log is merged", func(context.Context) error {
			c.Put("/a", "another one")
			return wait.That(count("POST delete") >= n, "%d merges", count("POST delete"))
		})
	}

	merges(1)
	merges(1)
	// Three listings are made in each period, however few segments a busy machine writes in it.
	segments, periods := count("PUT "), count("delimiter")
	if others := len(proxy.Requests()) - segments - 3*periods; others > 4*count("POST delete")+2 {
		t.Errorf("%d other requests beside %d segments: %q", others, segments, proxy.Requests())
	}

	c.Process.Kill()
	proxy.Wait()
	proxy.Plan()
	e2etest.MustEtcdha(t, c.ReadArgs("snapshot", "list")...)
	for _, r := range proxy.Requests() {
		isRecursiveList := strings.Contains(r, "list-type") && !strings.Contains(r, "delimiter")
		if isRecursiveList && !strings.Contains(r, "snapshots") {
			t.Errorf("snapshot list sends %s, want a recursive listing only of the snapshots", r)
		}
	}
}
