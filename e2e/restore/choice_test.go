package restore

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore/replay"
)

// A chooser restores from the encrypted store of a cluster. Each write has a key of its own, so the keys show which data
// a restore has taken.
type chooser struct {
	*e2etest.Capture
	dir, file string // the results of restore and of snapshot get
}

func newChooser(t *testing.T) *chooser {
	t.Parallel()
	work := t.TempDir()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	return &chooser{Capture: c, dir: filepath.Join(work, "new data"), file: filepath.Join(work, "snapshot.db")}
}

func (c *chooser) restoreArgs(what ...string) []string {
	return c.ReadArgs(slices.Concat([]string{"restore", "--data-dir", c.dir}, what)...)
}

func (c *chooser) getArgs(what ...string) []string {
	return c.ReadArgs(slices.Concat([]string{"snapshot", "get", "--kubernetes"}, what, []string{c.file})...)
}

// takeResult returns the keys that a command has written, and removes them. It returns "nothing" if there is no result.
func (c *chooser) takeResult() string {
	keys := "nothing"
	for _, db := range []string{c.file, filepath.Join(c.dir, "member", "snap", "db")} {
		if _, err := os.Stat(db); err == nil {
			all := slices.Sorted(maps.Keys(e2etest.KeysIn(c.T, db)))
			keys = strings.Join(slices.DeleteFunc(all, func(key string) bool { return len(key) != 1 }), "")
		}
	}

	expect.NoError(c.T, os.RemoveAll(c.file))
	expect.NoError(c.T, os.RemoveAll(filepath.Join(c.dir, "member")))
	return keys
}

func (c *chooser) expectKeys(args []string, want string) {
	c.T.Helper()
	e2etest.MustEtcdha(c.T, args...)
	expect.Equal(c.T, fmt.Sprint("keys after ", args), c.takeResult(), want)
}

// expectRefusal checks that a command refuses and writes nothing, and that its choices give the wanted keys. It returns the
// refusal.
func (c *chooser) expectRefusal(code int, args []string, want ...string) string {
	c.T.Helper()
	before, _ := filepath.Glob(filepath.Join(filepath.Dir(c.dir), "*", "*"))
	_, stderr, got := e2etest.Etcdha(c.T, args...)
	c.T.Log(stderr)
	e2etest.ExpectExit(c.T, got, code, stderr)

	after, _ := filepath.Glob(filepath.Join(filepath.Dir(c.dir), "*", "*"))
	expect.Equal(c.T, "files after the refusal", after, before)
	expect.Equal(c.T, "result of the refusal", c.takeResult(), "nothing")

	var keys []string
	for _, line := range e2etest.Choices(stderr) {
		e2etest.MustRun(c.T, "sh", "-c", line)
		keys = append(keys, c.takeResult())
	}
	expect.Equal(c.T, "keys of each choice", keys, want)
	return stderr
}

func TestLatestDoesNotDropCapturedChanges(t *testing.T) {
	c := newChooser(t)
	c.Put("a", "")
	c.Start()
	c.expectKeys(c.restoreArgs("latest"), "a")

	// The lock of a daemon is not data.
	c.PutStored("etcdha/daemon/lock", "")
	c.expectKeys(c.restoreArgs("latest"), "a")
	_, err := c.Client.Delete(t.Context(), "etcdha/daemon/lock")
	expect.NoError(t, err)

	c.PutStored("b", "")
	lost := c.PutStored("c", "")
	c.PutStored("d", "")
	c.Stop()
	expect.Contains(t, c.expectRefusal(11, c.restoreArgs("latest"), "abcd", "a"), "etcdha restore now ")
	c.expectRefusal(11, c.getArgs("latest"), "abcd", "a")
	c.ExpectFailure(11, []string{"restore", "latest", "--dry-run", "--data-dir", c.dir}, "would lose 5 revisions")
	c.expectKeys(c.ReadArgs("snapshot", "get", "latest", c.file), "a")

	expect.NoError(t, os.Remove(c.SegmentOf(lost)))
	c.expectRefusal(11, c.restoreArgs("latest"), "ab", "a")
}

func TestRestoreDoesNotPassOverAStore(t *testing.T) {
	c := newChooser(t)
	c.Put("a", "")
	c.Start()
	revision := c.PutStored("b", "")
	then := time.Now().Format(time.RFC3339Nano)
	c.PutStored("c", "")
	c.Stop()

	gone := "--store=" + filepath.Join(t.TempDir(), "gone")
	e2etest.ExpectAll(t, c.expectRefusal(11, c.restoreArgs("now", gone), "abc"), "gone cannot be read")
	c.expectRefusal(11, c.restoreArgs("latest", gone), "abc", "a")
	c.expectRefusal(11, c.restoreArgs("@"+then, gone), "a")
	c.expectKeys(c.restoreArgs("--at", then, gone), "ab")
	c.expectKeys(c.restoreArgs("--rev", fmt.Sprint(revision), gone), "ab")
}

func TestStandbyAloneIsRestoredOnlyOnRequest(t *testing.T) {
	c := newChooser(t)
	c.Start()
	follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", c.dir)...)
	revision := c.Put("a", "")
	wait.Until(t, "the standby has the key", func(ctx context.Context) error {
		s, err := replay.FindStandby(ctx, c.dir)
		return wait.That(s != nil && s.Revision == revision, "the standby is %+v: %v", s, err)
	})
	follower.Kill()
	c.PutStored("b", "")
	c.Stop()

	standby := filepath.Join(t.TempDir(), "standby")
	expect.NoError(t, os.CopyFS(standby, os.DirFS(c.dir)))
	bringBack := func() {
		expect.NoError(t, os.RemoveAll(c.dir))
		expect.NoError(t, os.CopyFS(c.dir, os.DirFS(standby)))
	}

	withoutKey := []string{"restore", "now", "--data-dir", c.dir, "--store", c.Store}
	c.expectRefusal(11, withoutKey, "a")

	bringBack()
	c.expectKeys(c.restoreArgs("now"), "ab")

	bringBack()
	expect.NoError(t, os.RemoveAll(c.Store))
	e2etest.ExpectAll(t, c.expectRefusal(11, c.restoreArgs("now"), "a"), "the store cannot be read", " old, without the store")
}

func TestRestoreDoesNotGuessInAPause(t *testing.T) {
	c := newChooser(t)
	now := func() string { return time.Now().Format(time.RFC3339Nano) }
	c.Start()
	c.PutStored("a", "")
	c.Stop()
	idle := now()

	c.Start()
	c.PutStored("b", "")
	c.Stop()
	c.Put("c", "")
	paused := now()
	c.Put("d", "")

	// The interval of a bucket is not a pause.
	c.Start("--interval=10s")
	c.Put("e", "")
	running := now()
	c.Put("f", "")
	c.Stop()

	c.expectRefusal(11, c.restoreArgs("--at", paused), "ab", "abcd")
	c.expectRefusal(11, c.getArgs("--at", paused), "ab", "abcd")
	c.expectKeys(c.restoreArgs("--at", idle), "a")
	e2etest.MustEtcdha(t, c.restoreArgs("--at", running, "--dry-run")...)
	c.expectKeys(c.ReadArgs("snapshot", "get", "--at", paused, c.file), "ab")
}

func TestRestoreDoesNotPassOverAnEmergencyBackup(t *testing.T) {
	c := newChooser(t)
	c.Put("a", "")
	c.Save()
	c.Put("b", "")
	e2etest.MustEtcdha(t, c.WriteArgs("snapshot", "save", "--emergency")...)
	c.expectRefusal(11, c.restoreArgs("now"), "ab", "a")

	c.Save()
	c.expectKeys(c.restoreArgs("now"), "ab")
}

// The configuration has the old name, the bucket and the key. It does not apply to the new name.
func TestRestoreDoesNotPassOverANewName(t *testing.T) {
	rounds.FullOnly(t)
	c := newChooser(t)
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "names")
	c.Store = server.URL("names", "etcd").String()
	c.Put("a", "")
	c.Save()
	c.Put("b", "")
	c.Start("--cluster=production")
	revision := fmt.Sprint(c.Put("c", ""))
	wait.Until(t, "the change is stored", func(context.Context) error {
		return e2etest.TryRun(t, e2etest.Tool("etcdha"), c.restoreArgs("--rev", revision, "--cluster=production", "--dry-run")...)
	})
	c.expectRefusal(11, c.restoreArgs("latest"), "abc", "a")

	config := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, config, fmt.Sprintf(`
stores: {main: {url: %q}}
clusters:
- name: default
  endpoints: [%q]
  stores: [main]
  encryption: {recipients: [%q], identityFiles: [%q]}
  jobs: {snapshot: {schedule: "@hourly"}}
`, c.Store, c.Members[0].ClientURL, c.SealFlags[1], c.OpenFlags[1]))
	c.expectRefusal(11, []string{"restore", "now", "--config", config, "--data-dir", c.dir}, "abc", "a")

	e2etest.MustEtcdha(t, c.WriteArgs("snapshot", "save", "--cluster=production")...)
	c.expectRefusal(2, c.restoreArgs("latest"), "abc", "a")
}
