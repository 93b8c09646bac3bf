package servers

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// warns expects a command to succeed with that many warnings of a missing right, and returns its output.
func (u user) warns(t *testing.T, times int, args ...string) string {
	t.Helper()
	stdout, stderr, code := e2etest.Run(t, "env", u.envArgs(args)...)
	out := stdout + stderr
	if code != 0 {
		t.Errorf("%s: exit code %d, want 0\n%s", args, code, out)
	}
	if got := strings.Count(out, "lack the right s3:"); got != times {
		t.Errorf("%s: got %d warnings, want %d\n%s", args, got, times, out)
	}
	expect.Omits(t, out, "AccessDenied")
	return stdout + stderr
}

// fourRights runs the commands and jobs that use a store, with only ListBucket, GetObject, PutObject and DeleteObject.
func (s server) fourRights(t *testing.T) {
	u := s.addUser(t, readManual(t, plain, "four")["Four rights"])
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	c.Store = s.URL(plain, "four/etcd").String()
	config := filepath.Join(t.TempDir(), "config.yaml")
	run := func(args ...string) string { return u.warns(t, 0, e2etest.With(args, "--config", config)...) }

	u.warns(t, 1, "storage", "check", c.Store)
	u.warns(t, 1, e2etest.With(c.Flags(), "init", "--config", config, "--store", c.Store, "--cluster=default")...)
	for range 2 {
		c.Put("/saved", "again")
		run("snapshot", "save")
	}
	ids := e2etest.BackupIDs(t, c.Store)

	c.OpenFlags = []string{"--identity", filepath.Join(u.dir, "etcdha-recovery-key.txt")}
	u.capture(c, "snapshot", "capture", "--config", config, "--interval=100ms")
	for _, line := range []string{
		"restore runbook", "snapshot list", "snapshot status latest", "snapshot verify now",
		"snapshot inspect latest", "snapshot diff " + ids[0] + " latest", "snapshot get now now.db",
		"snapshot hold " + ids[1], "snapshot release " + ids[1], "snapshot delete " + ids[1],
		"restore now --data-dir restored",
	} {
		run(strings.Fields(line)...)
	}

	c.FillPlain(t, 4500) // for an upload in parts
	for _, job := range []string{"snapshot", "verify-sample", "verify"} {
		run("daemon", "--leader-elect=false", "--once", job)
	}
	copies := s.URL(plain, "four/copies").String()
	run("snapshot", "copy", "--all", "--to", copies)

	u.warns(t, 1, "snapshot", "prune", "--keep-last=1", "--apply", "--store", copies)
	e2etest.WriteFile(t, config, strings.Replace(string(e2etest.ReadFile(t, config)), "keep: {", "keep: {last: 1, moments: 0} # ", 1))
	e2etest.ExpectAll(t, u.warns(t, 1, "daemon", "--config", config, "--leader-elect=false", "--once", "prune"), "main: 1 backup removed")
	left := e2etest.BackupIDs(t, c.Store)
	expectKeys(t, "the backups after both prunes", e2etest.BackupIDs(t, copies), left...)
	if len(left) > 2 {
		t.Errorf("more than the rehearsed and the newest backup are left: %q", left)
	}
}
