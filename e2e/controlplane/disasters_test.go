//go:build linux

package controlplane

import (
	"context"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// script returns the blocks of commands below a heading of a page in docs.
func script(t *testing.T, page, heading string) []string {
	t.Helper()
	blocks, err := manual.Blocks("docs/"+page, heading, "sh")
	expect.NoError(t, err)
	return blocks
}

// recover runs a script of docs/objects.md as an operator does: block by block, with the words in capitals replaced. The
// operator finds the change that was bad in the output of snapshot log. It returns the revision of that change, and all output.
func (c *cluster) recover(heading, bad string, words ...string) (revision, all string) {
	c.t.Helper()
	row := regexp.MustCompile(`(?m)^(?:[0-9-]{10} )?([0-9:]{8}).* ([0-9]+) +` + bad)
	took := time.Duration(0)

	for _, line := range script(c.t, "objects.md", heading) {
		line = strings.NewReplacer(words...).Replace(strings.TrimSpace(line))
		out := ""
		start := time.Now()
		wait.Until(c.t, line, func(context.Context) error {
			var err error
			out, err = c.shell(line)
			if err != nil && !strings.Contains(line, "kubectl apply") { // which the page says to repeat
				c.t.Fatalf("%s: %v\n%s", line, err, out)
			}
			return withOutput(out, err)
		})
		took += time.Since(start)
		all += out
		c.t.Logf("%.1f s: %s\n%s", time.Since(start).Seconds(), line, out)
		if found := row.FindStringSubmatch(out); found != nil && revision == "" {
			revision = found[2]
			words = append(words, "REVISION", revision, "TIME", start.UTC().Format(time.DateOnly)+"T"+found[1]+"Z")
		}
	}

	if revision == "" {
		c.t.Fatalf("no line of the script %q has printed %q", heading, bad)
	}
	c.t.Logf("%q took %.1f s", heading, took.Seconds())
	return revision, all
}

// shell runs a line that an operator types.
func (c *cluster) shell(line string) (string, error) {
	cmd := exec.Command("bash", "-o", "pipefail", "-c", line)
	cmd.Dir, cmd.Env = c.dir, c.env()
	out, err := cmd.CombinedOutput()
	return string(out), err
}
