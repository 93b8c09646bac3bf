package restore

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// TestRestoreToAMinute restores a cluster as it was before a deletion, by the time in the leases of its nodes.
func TestRestoreToAMinute(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	store := "--store=" + filepath.Join(t.TempDir(), "backups")
	start := time.Now().Truncate(time.Second).Add(-5 * time.Minute)
	good := int64(0)
	for i := range 30 { // every ten seconds
		c.Renew(t, start.Add(time.Duration(i)*10*time.Second))
		switch i {
		case 0:
			if _, err := c.Client.Compact(t.Context(), c.Put(t, "/registry/namespaces/shop", "k8s\x00new")); err != nil {
				t.Fatal(err)
			}
		case 15:
			good = c.Put(t, "/registry/namespaces/web", "k8s\x00new")
		case 17:
			if _, err := c.Client.Delete(t.Context(), "/registry/namespaces/shop"); err != nil {
				t.Fatal(err)
			}
		}
	}
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", store)...)

	// The log goes on in later backups, and says which changes none of them has.
	for _, name := range []string{"lost", "later"} {
		revision := c.Put(t, "/registry/namespaces/"+name, "k8s\x00new")
		if name == "lost" {
			if _, err := c.Client.Compact(t.Context(), revision); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.Renew(t, start.Add(300*time.Second))
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", store)...)
	stdout, stderr, code := e2etest.Etcdha(t, "snapshot", "log",
		"--since", start.Format(time.RFC3339), store, "--endpoints=http://127.0.0.1:1")
	e2etest.ExpectAll(t, stderr, "the list has a gap: no backup contains the changes in this period")
	inOrder := regexp.MustCompile(`(?s)created +namespaces/web.*deleted +namespaces/shop.*created +namespaces/later`)
	e2etest.ExpectExit(t, code, 0, stderr)
	if !inOrder.MatchString(stdout) {
		t.Errorf("the log over two backups does not match %s:\n%s", inOrder, stdout)
	}
	expect.Omits(t, stdout, "lost")

	at := func(d time.Duration) string { return start.Add(d).UTC().Format(time.RFC3339) }
	out := e2etest.MustEtcdha(t, "restore", "--at", at(165*time.Second), store, "--data-dir", filepath.Join(t.TempDir(), "data"))
	if want := fmt.Sprintf("moment     revision %d;", good+1); !strings.Contains(out, want) { // with the lease after it
		t.Errorf("restore does not say %q:\n%s", want, out)
	}

	// The history begins at the first lease after the compaction.
	list := e2etest.MustEtcdha(t, "snapshot", "list", "--history", store)
	if want := at(10*time.Second) + ` .* 2 +-\n`; len(regexp.MustCompile(want).FindAllString(list, -1)) != 1 {
		t.Errorf("the history does not match %q:\n%s", want, list)
	}
	_, stderr, code = e2etest.Etcdha(t, "restore", "--at", at(-time.Minute), store, "--data-dir", filepath.Join(t.TempDir(), "data"))
	if want := "use --at " + at(10*time.Second) + " for the earliest moment, or omit --at and pass " +
		"@" + at(-time.Minute); code != 2 || !strings.Contains(stderr, want) {
		t.Errorf("exit %d, no hint %q:\n%s", code, want, stderr)
	}
	_, stderr, code = e2etest.Etcdha(t, "restore", "--at", time.Now().Add(time.Hour).Format(time.RFC3339), store,
		"--data-dir", filepath.Join(t.TempDir(), "data"))
	if code != 2 || !strings.Contains(stderr, "was taken after") {
		t.Errorf("a moment in the future: exit %d\n%s", code, stderr)
	}
}
