package layers

import (
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const root = "../.."

func TestImportsFollowTheTable(t *testing.T) {
	layers, files := readTable(t), readImports(t, os.DirFS(root))
	packages := map[string][]string{}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		pkg := path.Dir(file)
		packages[pkg] = append(packages[pkg], files[file]...)
		for _, imported := range files[file] {
			if err := layers.check(file, imported); err != nil {
				t.Errorf("%s must not import %s: %v; see hack/layers/layers.md", file, imported, err)
			}
		}
	}
	for _, problem := range layers.mismatches(slices.Sorted(maps.Keys(packages))) {
		t.Errorf("hack/layers/layers.md: %s", problem)
	}
	for line := range strings.Lines(goList(t)) {
		words := strings.Fields(line)
		pkg := strings.TrimPrefix(words[0], module+"/")
		for _, imported := range words[1:] {
			if !slices.Contains(packages[pkg], imported) {
				t.Errorf("go list reports that %s imports %s, but this test did not check it", pkg, imported)
			}
		}
	}
}

func TestRefusals(t *testing.T) {
	const ours = module + "/"
	layers := readTable(t)
	for _, c := range []struct{ file, imported, reason string }{
		{"storage/s3/a.go", ours + "snapshot", "a store knows no domain"},
		{"storage/new/a.go", ours + "storage/s3", "no other store"},
		{"storage/seal/a.go", ours + "storage", "not in its row"},
		{"internal/remote/a.go", ours + "storage", "the lowest layer"},
		{"snapshot/a.go", ours + "storage/s3", "no kind of store"},
		{"snapshot/dbfile/a.go", "go.etcd.io/bbolt", "before bbolt"},
		{"membership/quorum/a.go", "go.etcd.io/raft/v3", "pure"},
		{"cmd/etcdha/command/hostcmd/a.go", ours + "cmd/etcdha/command/membercmd", "no other group"},
		{"cronjobs/jobs/a.go", ours + "cmd/etcdha/command", "without the command line"},
		{"cronjobs/jobs/a.go", ours + "e2e/lab", "not in its row"},
		{"cronjobs/jobs/a.go", ours + "storage/storagetest", "no test code"},
		{"cmd/etcdha/command/a.go", "testing", "no test code"},
		{"snapshot/a.go", ours + "internal/testing/need", "no test code"},
		{"e2e/bench/a.go", ours + "internal/testing/wait", "only tests and test helpers"},
		{"snapshot/a_test.go", ours + "cmd/etcdha/command", "tested without the command line"},
		{"snapshot/new/a.go", "fmt", "snapshot/new has no row"},
	} {
		if err := layers.check(c.file, c.imported); err == nil || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("%s imports %s: got %v, want %q", c.file, c.imported, err, c.reason)
		}
	}
}

func TestRowsMustMatchPackages(t *testing.T) {
	layers, err := parseTable("| `a`, `gone` | `typo` | any | first |\n| `a` | none | any | duplicate |\n")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"a/new has no row",
		"no package follows the row of gone",
		"the allowed import typo does not exist",
		"no package follows the row of a",
	}
	if got := layers.mismatches([]string{"a", "a/new"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAllPlatformsAndModulesAreRead(t *testing.T) {
	source := &fstest.MapFile{Data: []byte("//go:build plan9\n\npackage a\nimport _ `os`")}
	got := readImports(t, fstest.MapFS{"a/a_test.go": source, "a/testdata/a.go": source, "b/go.mod": {}, "b/b.go": source})
	want := map[string][]string{"a/a_test.go": {"os"}, "b/b.go": {"os"}}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func readTable(t *testing.T) table {
	t.Helper()
	page, err := os.ReadFile(root + "/hack/layers/layers.md")
	if err != nil {
		t.Fatal(err)
	}
	layers, err := parseTable(string(page))
	if err != nil {
		t.Fatal(err)
	}
	return layers
}

// readImports returns the imports of each Go file. go list alone is not enough: it sees one platform and one module, and the cache of
// go test only notices changes to the files and directories that the test process opens itself.
func readImports(t *testing.T, tree fs.FS) map[string][]string {
	t.Helper()
	files := map[string][]string{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		ignored := name == "bin" || match(entry.Name(), ".*", "_*", "testdata", "vendor")
		if ignored && entry.IsDir() {
			return fs.SkipDir
		}
		if ignored || path.Ext(name) != ".go" {
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ImportsOnly)
		if err != nil {
			return err
		}
		var imports []string
		for _, spec := range file.Imports {
			imports = append(imports, strings.Trim(spec.Path.Value, "\"`"))
		}
		files[name] = imports
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// goList returns a line for each package of the main module: its path, its imports, and the imports of its tests.
func goList(t *testing.T) string {
	t.Helper()
	const format = `{{.ImportPath}} {{join .Imports " "}} {{join .TestImports " "}} {{join .XTestImports " "}}`
	cmd := exec.CommandContext(t.Context(), "go", "list", "-C", root, "-e", "-buildvcs=false", "-f", format, "./...")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return string(out)
}
