package restore

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// TestRunbook_long writes the runbook of a cluster, and lets the command run it on a temporary one that loses a member, its quorum
// and all its data.
func TestRunbook_long(t *testing.T) {
	t.Parallel()
	need.Programs(t, "seq")
	c := e2etest.StartCluster(t, "37", 3)
	c.Fill(t)
	dir, spool := t.TempDir(), t.TempDir()
	store := filepath.Join(dir, "backups")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store)...)

	book := e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "restore", "runbook", "--store", store)...)
	for _, want := range []string{
		"| m2 | " + c.Members[1].PeerURL + " | " + c.Members[1].ClientURL + " |", "export ETCDHA_STORE=" + store + "\n", "export ETCDCTL_CACERT=",
		"MEMBER=m3 PEER_URL=" + c.Members[2].PeerURL + "\n", "## A member is lost, but the others are working",
		"**no backup has ever been restored in a rehearsal**",
	} {
		if !strings.Contains(book, want) {
			t.Errorf("%q is missing in the runbook:\n%s", want, book)
		}
	}

	// The variables that lead to this cluster must not lead the typed commands to it.
	var variables []string
	for _, flag := range c.Flags() {
		name, value, _ := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
		variables = append(variables, "ETCDHA_"+strings.ToUpper(name)+"="+value)
	}
	out := e2etest.MustRun(t, "env",
		e2etest.With(variables, e2etest.Tool("etcdha"), "restore", "runbook", "--check", "--store", store, "--spool-dir", spool)...)
	for _, want := range []string{"member lost", "quorum lost", "data lost"} {
		if !regexp.MustCompile(`(?m)^  ok    ` + want + ` +\d+ commands; all members were serving again after \d+\.\d s`).MatchString(out) {
			t.Errorf("no %q in the check:\n%s", want, out)
		}
	}
	if backups, _ := filepath.Glob(filepath.Join(store, "*/*/snapshots/*")); len(backups) != 1 {
		t.Errorf("the check has saved its temporary cluster: %v", backups)
	}
	if left, err := os.ReadDir(spool); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
