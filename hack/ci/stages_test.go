package ci

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/testing/need"
)

// .ci/run refuses an unknown stage with the stages of each tier, and the workflows run them.
func TestWorkflowsRunTheirTiers(t *testing.T) {
	need.Programs(t, "bash")
	ofTree(t, ".ci/run") // so that go test runs the test again if the file has changed
	cmd := exec.CommandContext(t.Context(), "../../.ci/run", "no-such-stage")
	out, err := cmd.CombinedOutput()
	for file, tier := range map[string]string{"ci.yml": "gate", "nightly.yml": "all", "release.yml": "all"} {
		_, rest, listed := strings.Cut(string(out), "\n"+tier+": ")
		if !listed || cmd.ProcessState.ExitCode() != 2 {
			t.Fatalf("%v, want exit code 2 and the stages:\n%s", err, out)
		}
		stages, _, _ := strings.Cut(rest, "\n")
		want := slices.DeleteFunc(strings.Fields(stages), func(s string) bool { return s == "tools" }) // each job builds its own
		if diff := cmp.Diff(want, stagesOf(t, ".github/workflows/"+file)); diff != "" {
			t.Errorf("stages (-.ci/run +%s):\n%s", file, diff)
		}
	}
}

// stagesOf returns the stages of a workflow and of the workflows that it calls.
func stagesOf(t *testing.T, file string) (all []string) {
	t.Helper()
	var workflow struct {
		Jobs map[string]struct {
			Uses string
			With struct{ Stages string }
		}
	}
	if err := yaml.Unmarshal([]byte(ofTree(t, file)), &workflow); err != nil {
		t.Fatal(err)
	}
	for _, job := range workflow.Jobs {
		var stages []string
		if err := yaml.Unmarshal([]byte(job.With.Stages), &stages); err != nil {
			t.Fatal(err)
		}
		if job.Uses != "" {
			all = slices.Concat(all, stages, stagesOf(t, job.Uses))
		}
	}
	return all
}
