package pasted_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/pasted"
)

func TestCheck(t *testing.T) {
	for _, c := range []struct{ bad, good string }{
		{"cp a b\nrm a", "cp a b &&\nrm a"},
		{"cp a b\n\nrm a", "cp a b &&\n\nrm a"},
		{"cp a b # copy &&\nrm a", "cp a b && # copy\nrm a"},
		{"# copy\ncp a b\n# remove\nrm a", "cp a b # copy\nrm a # remove"},
		{"A=$(cat a)\nrm a", "export A=a\nrm a"},
		{"cd a &&\n[ -e b ] || rm c", "cd a &&\n{ [ -e b ] || rm c; }"},
		{"(cd a; rm b)", "(cd a && rm b)"},
		{"cd a || exit", "cd a"},
		{"cat a | gzip >b &&\nrm a", "cat a | kubectl apply -f - &&\nrm a"},
		{"cat >a <<END\nb\nEND\nrm c", "cat >a <<END &&\nb\nEND\nrm c"},
		{"for a in b c; do cp $a d; done &&\nrm b", "(for a in b c; do cp $a d || exit; done) &&\nrm b"},
		{"if [ -e a ]; then\n  cp a b\n  rm a\nfi", "if [ -e a ]; then\n  cp a b &&\n  rm a\nfi"},
	} {
		for _, block := range []string{c.bad, c.good} {
			for _, page := range []string{"```sh\n" + block + "\n```\n", "Run:\n\n    " + strings.ReplaceAll(block, "\n", "\n    ") + "\n"} {
				if err := pasted.Check(page); (err == nil) != (block == c.good) {
					t.Errorf("%s: %v", page, err)
				}
			}
		}
	}
}

func TestScriptEndsWithTheBlockThatFails(t *testing.T) {
	script := pasted.Script("A=a # kept\n", "false\necho $A\n", "false &&\necho b\n", "echo c")
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput(); err == nil || string(out) != "a\n" {
		t.Errorf("printed %q: %v", out, err)
	}
}
