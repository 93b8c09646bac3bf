package advice

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestLines(t *testing.T) {
	urls := []string{"https://192.0.2.3:2380"}
	for _, c := range []struct{ got, want Command }{
		{Nodes.ReplaceLost("cp3"), "replace cp3 HOST --ssh --control-plane --gone=cp3"},
		{Hosts.ReplaceLost("cp3"), "replace cp3 HOST --ssh --gone=cp3"},
		{ByHand.ReplaceLost("cp3"), "replace cp3 NEW --peer-urls=URL"},
		{Nodes.Rebuild("cp3", urls), "replace cp3 cp3 --ssh --peer-urls=https://192.0.2.3:2380"},
		{Hosts.RemoveLost("a; b"), "remove 'a; b' --ssh --gone='a; b'"},
		{Update("cp3", urls...), "update cp3 --peer-urls=https://192.0.2.3:2380"},
	} {
		if c.got != "etcdha member "+c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

// A line that another package writes itself misses the next flag that a layout needs.
func TestOnlyThisPackageBuildsMemberCommands(t *testing.T) {
	line := regexp.MustCompile(`etcdha member (add|remove|replace|apply|promote|update|move-leader)( [-%A-Z]| ?["` + "`" + `]$)`)
	beginning := regexp.MustCompile(`^"etcdha member "$|^"member (add|remove|replace|apply) -`)
	files, checked := token.NewFileSet(), 0

	err := filepath.WalkDir("../..", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "e2e", "hack", "statustest"}, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"):
			return nil
		}

		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		checked++

		ast.Inspect(file, func(n ast.Node) bool {
			s, ok := n.(*ast.BasicLit)
			isLine := ok && (line.MatchString(s.Value) || beginning.MatchString(s.Value))
			if isLine && !strings.Contains(s.Value, "--help") {
				t.Errorf("%s: use package advice for %s", files.Position(s.Pos()), s.Value)
			}
			return !isUsageText(n)
		})
		return nil
	})

	if err != nil || checked < 100 {
		t.Errorf("checked %d files: %v", checked, err)
	}
}

func isUsageText(n ast.Node) bool {
	field, ok := n.(*ast.KeyValueExpr)
	if !ok {
		return false
	}
	name, ok := field.Key.(*ast.Ident)
	return ok && name.Name == "UsageText"
}
