package auditcmd

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/testing/golden"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/text"
)

// What a terminal shows of the topologies in audit/testdata/topology. The tables fit into 80 columns, whatever the names.
func TestTopologyOnATerminal(t *testing.T) {
	files, err := filepath.Glob("../../../../audit/testdata/topology/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no topologies: %v", err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var topology audit.Topology
		if err := json.Unmarshal(data, &topology); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		err = printTopology(&cmdline.Call{Console: console.Console{Stdout: console.NewScreen(&out), Stderr: console.NewScreen(&out)}},
			option.Simple, &topology)
		if err != nil {
			t.Fatal(err)
		}
		_, tables, _ := strings.Cut(out.String(), "\nHOST ")
		tables, _, _ = strings.Cut(tables, "\n26s: ")
		for line := range strings.Lines(tables) {
			reason := slices.ContainsFunc([]string{"DOWN  ", "warn  ", "?     "}, func(mark string) bool { return strings.HasPrefix(line, mark) })
			if width := text.Width(strings.TrimSuffix(line, "\n")); width > console.ScreenWidth && !reason {
				t.Errorf("%s: a line has %d columns: %s", file, width, line)
			}
		}
		want := filepath.Join("testdata", "topology", strings.TrimSuffix(filepath.Base(file), ".json")+".txt")
		if *golden.Update {
			if err := os.WriteFile(want, out.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if text, err := os.ReadFile(want); err != nil || out.String() != string(text) {
			t.Errorf("%s differs (%v); -update writes it. Now:\n%s", want, err, out.String())
		}
	}
}

// The example in the documentation is what the command prints.
func TestTopologyInTheDocs(t *testing.T) {
	shown, err := os.ReadFile(filepath.Join("testdata", "topology", "stacked.txt"))
	if err != nil {
		t.Fatal(err)
	}
	manual.Shows(t, "docs/audit.md", "etcdha topology", string(shown))
}
