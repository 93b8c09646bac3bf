package backup

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// loggedCluster is a cluster in which namespaces are created while a node renews its lease. Its backups are encrypted.
type loggedCluster struct {
	*e2etest.Cluster
	t     *testing.T
	start time.Time
	keys  e2etest.Keyring
	store string
}

func startLogged(t *testing.T) *loggedCluster {
	t.Helper()
	return &loggedCluster{e2etest.StartCluster(t, "37", 1), t, time.Now().Truncate(time.Second).Add(-10 * time.Minute),
		e2etest.NewKeyring(t), filepath.Join(t.TempDir(), "backups")}
}

// at returns the time of a minute after the start.
func (c *loggedCluster) at(minute int) string {
	return c.start.Add(time.Duration(minute) * time.Minute).UTC().Format(time.RFC3339)
}

// renewed has the node renew its lease in a minute after the start.
func (c *loggedCluster) renewed(minute int) {
	c.t.Helper()
	c.Renew(c.t, c.start.Add(time.Duration(minute)*time.Minute))
}

func (c *loggedCluster) creates(namespace string) (revision int64) {
	c.t.Helper()
	return c.Put(c.t, "/registry/namespaces/"+namespace, "k8s\x00new")
}

// compacts removes the history up to a revision.
func (c *loggedCluster) compacts(revision int64) {
	c.t.Helper()
	if _, err := c.Client.Compact(c.t.Context(), revision); err != nil {
		c.t.Fatal(err)
	}
}

func (c *loggedCluster) isBackedUp() {
	c.t.Helper()
	e2etest.MustEtcdha(c.t, e2etest.With(c.Flags(), "snapshot", "save", "--store", c.store, "--encrypt-to", c.keys.Recipient)...)
}

// log returns the log since a time. The identity can be read only once, as if it came from a password manager.
func (c *loggedCluster) log(since string) (stdout, stderr string) {
	c.t.Helper()
	const line = `etcdha=$0 key=$1; shift; "$etcdha" snapshot log "$@" --identity <(cat "$key")`
	stdout, stderr, code := e2etest.Run(c.t, "bash",
		e2etest.With([]string{"-c", line, e2etest.Tool("etcdha"), c.keys.Identity, "--since", since, "--store", c.store}, c.Flags()...)...)
	if code != 0 {
		c.t.Fatalf("exit %d of the log since %s:\n%s%s", code, since, stdout, stderr)
	}
	return stdout, stderr
}

// The log since a time goes through several backups, and reads the key that opens them once.
func TestLogOfSeveralBackups(t *testing.T) {
	t.Parallel()
	c := startLogged(t)
	c.compacts(c.creates("compacted"))
	c.renewed(2)
	first := c.creates("first")
	c.renewed(3)
	c.isBackedUp()
	c.compacts(first) // so that the next backup does not have it
	c.creates("second")
	c.renewed(4)
	c.isBackedUp()

	stdout, stderr := c.log(c.at(1))
	if !regexp.MustCompile(`\n\d{4}-\d\d-\d\d \d\d:\d\d:\d\d .* created +namespaces/first *\n\d{4}-.* created +namespaces/second *\n$`).
		MatchString(stdout) {
		t.Errorf("the log of two backups:\n%s%s", stdout, stderr)
	}
}

// A log names the changes that it does not have, so that nobody takes a short list for everything that has happened.
func TestLogSaysWhatIsMissing(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := startLogged(t)
	c.compacts(c.creates("compacted"))
	c.renewed(2)
	c.creates("kept")
	c.renewed(3)
	c.isBackedUp()

	_, stderr := c.log(c.at(0))
	c.says(stderr, "begins after --since, so earlier changes are not listed\" from="+c.at(0)+" to="+c.at(2),
		"the list ends with the newest backup; for later changes, use --now")
	if _, stderr = c.log(c.at(2)); strings.Contains(stderr, "WARN") {
		t.Errorf("a warning, although the history has everything since minute 2:\n%s", stderr)
	}

	// In the minutes since the newest backup, much can have happened.
	stdout, stderr := c.log("0s")
	c.says(stderr, "no backup has been taken since the --since time; for the latest changes, use --now")
	if strings.Contains(stdout, "kept") {
		t.Errorf("an older change:\n%s", stdout)
	}

	// A file says the same of its own history.
	file := filepath.Join(t.TempDir(), "now.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
	for since, want := range map[string]string{
		c.at(1): "begins after --since, so earlier changes are not listed\" from=" + c.at(1) + " to=" + c.at(2),
		c.at(5): "the snapshot's history ends before the --since time\" end=" + c.at(3),
	} {
		_, stderr, _ = e2etest.Etcdha(t, "snapshot", "log", file, "--since", since)
		c.says(stderr, want)
	}

	// The manifest of a second backup is damaged.
	c.creates("unread")
	c.isBackedUp()
	backups, err := filepath.Glob(filepath.Join(c.store, "*/*/snapshots/*"))
	if err != nil || len(backups) != 2 {
		t.Fatalf("%q, %v", backups, err)
	}
	if err := e2etest.FlipByte(filepath.Join(backups[1], "manifest.json"), 30); err != nil {
		t.Fatal(err)
	}
	_, stderr = c.log(c.at(2))
	c.says(stderr, "a backup cannot be read, so its changes may be missing from the list\" id="+filepath.Base(backups[1]),
		"the list ends with the newest backup; for later changes, use --now\" id="+filepath.Base(backups[0]))
}

func (c *loggedCluster) says(stderr string, wanted ...string) {
	c.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(stderr, want) {
			c.t.Errorf("the log does not say %q:\n%s", want, stderr)
		}
	}
}

// The log of a night has dates, because its times begin again at midnight.
func TestLogOverMidnight(t *testing.T) {
	t.Parallel()
	c := startLogged(t)
	c.start = time.Date(2026, 11, 20, 23, 56, 0, 0, time.UTC)
	file := filepath.Join(t.TempDir(), "night.db")
	log := func() string {
		t.Helper()
		e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
		return e2etest.MustEtcdha(t, "snapshot", "log", file)
	}

	c.renewed(0)
	c.creates("evening")
	c.renewed(2)
	if out := log(); !strings.Contains(out, "\n2026-11-20 23:57:00 ±60s  ") {
		t.Errorf("before midnight:\n%s", out)
	}

	c.creates("midnight")
	c.renewed(6)
	if out := log(); !strings.Contains(out, "\n2026-11-20 23:57:00 ±60s  ") || !strings.Contains(out, "\n2026-11-21 00:00:00 ±120s  ") {
		t.Errorf("after midnight:\n%s", out)
	}
}

func TestLogFindsAnotherPrefix(t *testing.T) {
	t.Parallel()
	c := startLogged(t)
	c.renewed(1)
	c.Put(t, "/clusters/a/namespaces/shop", "k8s\x00new")
	c.renewed(2)
	c.isBackedUp()
	stdout, _ := c.log(c.at(0))
	c.says(stdout, "created  namespaces/shop")
}
