package api_test

import (
	"bytes"
	"encoding/json"
	"go/importer"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/released"
	"github.com/etcdha/etcdha/internal/testing/released/api"
)

const (
	module = "github.com/etcdha/etcdha"
	root   = "../../../.."
	list   = "testdata/released-api.txt"
)

// No offered package imports one of these: the commands, and what serves tests.
var outside = regexp.MustCompile(`^` + module + `/(cmd|e2e|hack|internal/testing)(/|$)|test$`)

// Programs that were written for a released version still compile.
func TestReleasedAPI(t *testing.T) {
	paths := slices.DeleteFunc(strings.Fields(string(goList(t, "-find", "./..."))), outside.MatchString)
	packages := compile(t, paths)
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(packages[path].Export) })

	m := api.Module{Path: module}
	for _, path := range paths {
		if packages[path].GoFiles == nil {
			continue
		}
		p, err := imports.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		if saysNotOffered(t, packages[path]) || strings.Contains(path+"/", "/internal/") {
			m.Others = append(m.Others, p)
		} else {
			m.Offered = append(m.Offered, p)
		}
	}

	read(t, filepath.Join(root, "go.mod")) // for the cache of go test: a dependency can change a promoted method
	released.Check(t, list, api.List(m, strings.Split(string(read(t, list)), "\n")))
}

// compiled is a package as go list prints it.
type compiled struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func compile(t *testing.T, paths []string) map[string]compiled {
	t.Helper()
	packages := map[string]compiled{}
	printed := json.NewDecoder(bytes.NewReader(goList(t, append([]string{"-export", "-json=ImportPath,Dir,Export,GoFiles"}, paths...)...)))
	for printed.More() {
		var p compiled
		if err := printed.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
	return packages
}

func goList(t *testing.T, args ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	cmd.Dir, cmd.Stderr = root, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return out
}

// saysNotOffered reports whether the comment of a package says that it is not offered. It reads the directory of the package: go
// test does not see what go list reads, and would otherwise take the result from its cache after a change.
func saysNotOffered(t *testing.T, p compiled) bool {
	t.Helper()
	entries, err := os.ReadDir(p.Dir)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		if !slices.Contains(p.GoFiles, e.Name()) {
			return false
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, e.Name()), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(file.Doc.Text(), "\nThis package is not offered to other programs")
	})
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
