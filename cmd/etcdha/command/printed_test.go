package command

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// A printed line that begins with a command is copied into a shell as a whole, and so is what follows "next".
func TestPrintedCommandsCanBePasted(t *testing.T) {
	rounds.FullOnly(t)
	files, err := filepath.Glob("testdata/*/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no output: %v", err)
	}
	ofGroups, err := filepath.Glob("*cmd/testdata/*/*.txt")
	if err != nil || len(ofGroups) == 0 {
		t.Fatalf("no output of the groups: %v", err)
	}

	for _, file := range slices.Concat(files, ofGroups, []string{"../../../audit/testdata/checks.txt"}) {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		for line := range strings.SplitSeq(string(data), "\n") {
			line, isNext := strings.CutPrefix(strings.TrimPrefix(strings.TrimLeft(line, " !"), "hint: "), "next  ")
			if isNext || strings.HasPrefix(line, "etcdha ") {
				parses(t, file, line)
			}
		}
	}
}

// parses checks a line for a shell: the commands of etcdha in it, their flags and their values. It runs none.
func parses(t *testing.T, where, line string) {
	t.Helper()
	parsed, err := syntax.NewParser().Parse(strings.NewReader(line), "")
	if err != nil {
		t.Errorf("%s: %v", where, err)
		return
	}
	syntax.Walk(parsed, func(node syntax.Node) bool {
		command, ok := node.(*syntax.CallExpr)
		if !ok || len(command.Args) == 0 {
			return true
		}
		switch name := command.Args[0].Lit(); {
		case slices.Contains([]string{"age-keygen", "kubectl", "mv", "source"}, name):
		case name != "etcdha":
			t.Errorf("%s: %s\n  has %q where a command has to be", where, line, name)
		default:
			words, err := expand.Fields(nil, command.Args...)
			if err == nil {
				err = runNothing(t, words)
			}
			if err != nil {
				t.Errorf("%s: %s\n  fails: %v", where, line, err)
			}
		}
		return true
	})
}

// runNothing parses a command line as the program does.
func runNothing(t *testing.T, words []string) error {
	app := newApp("")
	app.Writer = io.Discard
	cmdline.Walk(app.Commands, func(c *cli.Command) {
		c.Action = checked(func(*cli.Context) error { return nil })
	})
	return runApp(t.Context(), app, words)
}
