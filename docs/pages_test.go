package docs

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/pasted"
)

var tree = os.DirFS("..")

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := fs.ReadFile(tree, file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// sourceTypes has the extensions of the files that can refer to a page.
var sourceTypes = []string{".go", ".mk", ".sh", ".tmpl", ".tpl", ".yaml", ".yml"}

// sources returns the text of the source files, by path.
func sources(t *testing.T) map[string]string {
	t.Helper()
	texts := make(map[string]string)
	err := fs.WalkDir(tree, ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "bin" || path.Base(name) == "testdata" {
			return fs.SkipDir
		}
		if slices.Contains(sourceTypes, path.Ext(name)) {
			texts[name] = read(t, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

func TestBlocksStopAtAFailure(t *testing.T) {
	for _, page := range manual.Pages(t) {
		if err := pasted.Check(read(t, page)); err != nil {
			t.Errorf("%s: %v", page, err)
		}
	}
}

func TestLinks(t *testing.T) {
	for _, page := range manual.Pages(t) {
		if err := manual.CheckLinks(tree, page); err != nil {
			t.Error(err)
		}
	}
}

// The README links to the index, so a reader reaches every page with two links.
func TestIndexHasEveryPage(t *testing.T) {
	index := read(t, "docs/README.md")

	for _, page := range manual.Pages(t) {
		link, err := filepath.Rel("docs", page)
		if err != nil {
			t.Fatal(err)
		}

		if path.Base(page) != "README.md" && !strings.Contains(index, "("+link+")") {
			t.Errorf("docs/README.md has no link to %s", page)
		}
	}
}

func TestNamedPagesExist(t *testing.T) {
	reference := regexp.MustCompile(`docs/[a-z0-9-]+\.md(#[a-z0-9-]+)?`)
	for file, text := range sources(t) {
		for _, target := range reference.FindAllString(text, -1) {
			if err := manual.Find(tree, target); err != nil {
				t.Errorf("%s names %s: %v", file, target, err)
			}
		}
	}
}

func TestExamplesNameTheirTests(t *testing.T) {
	declared := declaredNames(t)

	for _, page := range manual.Pages(t) {
		blocks, err := manual.Read(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range blocks {
			if b.Language == "console" && !declared[b.Test] {
				t.Errorf("%s: an example under %q needs a test, and names %q", page, b.Heading, b.Test)
			}
		}
	}
}
