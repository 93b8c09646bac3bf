package shell_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/shell"
)

func TestAFailureStopsTheBlockButNotTheShell(t *testing.T) {
	for command, printed := range map[string]string{
		"echo a":                    "a\n",
		"echo \\\n  a":              "a\n",
		"false || echo a":           "a\n",
		"false || echo a && echo b": "a\nb\n",
		"echo a; echo b":            "a\nb\n",
	} {
		for first, want := range map[string]string{"true": printed + "last\n0 kept\n", "false": "1 kept\n"} {
			block := shell.Block("V=kept", first, command, "echo last")
			cmd := exec.CommandContext(t.Context(), "sh")
			cmd.Stdin = strings.NewReader(block + "echo $? $V\n")
			if out, err := cmd.CombinedOutput(); err != nil || string(out) != want {
				t.Errorf("%sprints %q, want %q: %v", block, out, want, err)
			}
		}
	}
}
