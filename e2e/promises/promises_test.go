package promises

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPromisesHaveTests checks that each test named in promises.md exists.
func TestPromisesHaveTests(t *testing.T) {
	page, err := os.ReadFile("promises.md")
	if err != nil {
		t.Fatal(err)
	}
	_, promises, found := strings.Cut(string(page), "\n| promise | tests |\n")
	if !found {
		t.Fatal("promises.md has no table of promises")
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
			if !exists(t, filepath.Join("../..", name[1]), name[2]) {
				t.Errorf("%s does not exist; name the test that holds this promise: %s", name[0], row)
			}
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
