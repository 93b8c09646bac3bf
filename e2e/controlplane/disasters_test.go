//go:build linux

package controlplane

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// script returns the blocks of commands below a heading of docs/disasters.md.
func script(t *testing.T, heading string) []string {
	t.Helper()
	return fenced(t, "docs/disasters.md", heading, "sh")
}

// fenced returns the blocks in a language below a heading of a page.
func fenced(t *testing.T, name, heading, language string) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../" + name)
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for i, part := range strings.Split(section, "```") {
		if block, ok := strings.CutPrefix(part, language+"\n"); ok && i%2 == 1 {
			blocks = append(blocks, strings.TrimSpace(block))
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no block of %s below %q", name, language, heading)
	}
	return blocks
}

// recover runs a script of docs/disasters.md as an operator does: block by block, with the words in capitals replaced. The
// operator finds the change that was bad in the output of snapshot log. It returns the revision of that change, and all output.
func (c *cluster) recover(heading, bad string, words ...string) (revision, all string) {
	c.t.Helper()
	row := regexp.MustCompile(`(?m)^(?:[0-9-]{10} )?([0-9:]{8}).* ([0-9]+) +` + bad)
	took := time.Duration(0)
	for _, line := range script(c.t, heading) {
		line = strings.NewReplacer(words...).Replace(line)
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
