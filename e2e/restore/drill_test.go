package restore

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// TestDrill_long rehearses a backup and then loses members of the restored cluster: a follower, the leader, a majority.
func TestDrill_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.Fill(t)
	file, spool := filepath.Join(t.TempDir(), "s.db"), t.TempDir()
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}

	out := e2etest.MustEtcdha(t, "restore", "rehearse", file, "--drill", "--spool-dir", spool, "-w", "json")
	var got struct {
		Passed bool
		Checks []struct{ Name, Verdict, Detail string }
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || !got.Passed {
		t.Fatalf("%v\n%s", err, out)
	}
	const requests = `writes: \d+ of \d+ failed, longest pause \d+\.\d s; reads: \d+ of \d+ failed, longest pause \d+\.\d s; `
	for i, want := range []string{
		`^lost follower match ` + requests + `m\d was replaced by m4 in \d+\.\d s$`,
		`^lost leader match ` + requests + `m\d was started again$`,
		`^lost majority match no writes for \d+\.\d s, until the cluster was rebuilt from the data on m\d; ` +
			`acknowledged writes lost: \d+ of [1-9]\d*$`,
	} {
		check := got.Checks[len(got.Checks)-3+i]
		if line := check.Name + " " + check.Verdict + " " + check.Detail; !regexp.MustCompile(want).MatchString(line) {
			t.Errorf("%q, want %s", line, want)
		}
	}
	if left, err := os.ReadDir(spool); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}

	for args, want := range map[string]string{"--members=1": "--drill needs --members 3 or 5",
		"--keep": "--keep and --drill cannot be used together"} {
		_, stderr, code := e2etest.Etcdha(t, "restore", "rehearse", file, "--drill", args)
		if code != 2 || !regexp.MustCompile(want).MatchString(stderr) {
			t.Errorf("with %s: exit %d, %s", args, code, stderr)
		}
	}
}
