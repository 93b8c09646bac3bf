// Package docs tests what the pages say about the code.
package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPromisesHaveTests checks that each test named in testing.md exists.
func TestPromisesHaveTests(t *testing.T) {
	page, err := os.ReadFile("testing.md")
	if err != nil {
		t.Fatal(err)
	}
	_, promises, found := strings.Cut(string(page), "\n| promise | tests |\n")
	if !found {
		t.Fatal("testing.md has no table of promises")
	}
	test := regexp.MustCompile("`([a-z0-9/]+)\\.((?:Test|Fuzz)\\w+)`")
	for row := range strings.Lines(promises) {
		if !strings.HasPrefix(row, "| ") {
			continue
		}
		named := test.FindAllStringSubmatch(row, -1)
		if len(named) == 0 {
			t.Errorf("no test holds this promise: %s", row)
		}
		for _, name := range named {
			if !exists(t, filepath.Join("..", name[1]), name[2]) {
				t.Errorf("%s does not exist; name the test that holds this promise: %s", name[0], row)
			}
		}
	}
}

// TestVersionsInTheReadme checks that the README names the versions that the tests run.
func TestVersionsInTheReadme(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for module, path := range map[string]string{
		"etcd35": "go.etcd.io/etcd/server/v3", "etcd36": "go.etcd.io/etcd/server/v3", "etcd37": "go.etcd.io/etcd/server/v3",
		"kubernetes": "k8s.io/kubernetes",
	} {
		file, err := os.ReadFile(filepath.Join("../e2e/tools", module, "go.mod"))
		if err != nil {
			t.Fatal(err)
		}
		version := regexp.MustCompile(`(?m)^\t` + regexp.QuoteMeta(path) + ` v(\S+)`).FindSubmatch(file)
		if version == nil || !strings.Contains(string(readme), " "+string(version[1])) {
			t.Errorf("the README does not name %s %s", path, version)
		}
	}
}

// exists reports whether a package has a test of that name.
func exists(t *testing.T, dir, test string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(source), "\nfunc "+test+"(") {
			return true
		}
	}
	return false
}
