// Package ci tests .ci/run, the workflow that calls it, and the modules of the tools.
package ci

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/need"
)

// run runs stages and the report, as .ci/run does. It returns the output and the exit code.
func run(t *testing.T, stages string) (string, int) {
	t.Helper()
	need.Programs(t, "bash")
	for _, name := range []string{"../../.ci/stages.sh", "../../.ci/failures.awk", "testdata/check.txt", "testdata/test.txt"} {
		if _, err := os.Stat(name); err != nil { // so that go test runs the tests again if the file has changed
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", `. ../../.ci/stages.sh
fails() { cat "testdata/$1" >&2; return 2; }
`+stages+"\nreport")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func TestAllFailuresAreListed(t *testing.T) {
	out, code := run(t, `stage check fails check.txt
stage tools false
stage test fails test.txt
stage killed sh -c 'echo "--- FAIL: TestA (0.00s)"; exit 137'
stage last echo the last stage ran`)
	before, after, _ := strings.Cut(out, "\nfailed after ")
	if code != 1 || !strings.Contains(before, "a_test.go:13: no\n") || !strings.Contains(before, "the last stage ran\n<== last: done") {
		t.Errorf("exit code %d, want 1 and the output of all stages:\n%s", code, out)
	}
	want := []string{
		"check: not formatted: snapshot/save.go",
		"check: make: [Makefile:190: format] Error 1",
		"check: lint ./...: snapshot/save.go:12:9: Error return value of `f.Close` is not checked (errcheck)",
		"check: lint e2e/page/...: page_test.go:30:6: func old is unused (unused)",
		"check: make: [Makefile:195: lint] Error 1",
		"check: not tidy: run 'go mod tidy' in .",
		"check: make: [Makefile:203: tidy] Error 1",
		"check: cross darwin/amd64: /src/internal/tied/tied_other.go:9:2: undefined: prctl",
		"check: make: [Makefile:176: cross] Error 1",
		"check: Vulnerability #1: GO-2026-0001",
		"check: make: [Makefile:213: vuln] Error 1",
		"check: example.com/m/server: TestReleasedRoutes",
		"check: make: [Makefile:233: released] Error 1",
		"tools: exit code 1",
		"test: broken/a_test.go:7:28: undefined: missing",
		"test: example.com/m/broken: [build failed]",
		"test: example.com/m/exits: failed outside of a test",
		"test: example.com/m/fails: TestA",
		"test: example.com/m/fails: TestA/one",
		"test: example.com/m/fails: TestA/one/deep_down",
		"test: example.com/m/fails: TestB",
		"test: example.com/m/hangs: panic: test timed out after 2s",
		"test: example.com/m/hangs: TestA: still running at the timeout",
		"test: example.com/m/hangs: TestA/slow: still running at the timeout",
		"test: example.com/m/panics: TestA",
		"test: example.com/m/panics: panic: boom [recovered, repanicked]",
		"test: example.com/m/races: data race",
		"test: example.com/m/races: TestA",
		"test: example.com/m/races: TestA: data race",
		"test: make: [Makefile:74: test] Error 1",
		"killed: TestA",
	}
	if diff := cmp.Diff(want, strings.Split(strings.TrimSpace(after), "\n")[1:]); diff != "" {
		t.Errorf("failures (-want +got):\n%s", diff)
	}
}

// The exit code of a stage decides, not its output.
func TestStagesThatSucceed(t *testing.T) {
	out, code := run(t, "stage check true\nstage test cat testdata/test.txt")
	if code != 0 || !strings.Contains(out, "\nall done after ") || strings.Contains(out, "failed after") {
		t.Errorf("exit code %d, want 0:\n%s", code, out)
	}
}
