package promises

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/hack/ci/suite"
)

// TestPromisesHaveTests checks that each test named in promises.md exists, and runs in the stated tier.
func TestPromisesHaveTests(t *testing.T) {
	page, err := os.ReadFile("promises.md")
	if err != nil {
		t.Fatal(err)
	}
	_, promises, found := strings.Cut(string(page), "\n| promise | tier | tests |\n")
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
		if want := tierOf(named); !strings.Contains(row, " | "+want+" | ") {
			t.Errorf("the tier of this promise is %q: %s", want, row)
		}
		for _, name := range named {
			if !exists(t, filepath.Join("../..", name[1]), name[2]) {
				t.Errorf("%s does not exist; name the test that holds this promise: %s", name[0], row)
			}
		}
	}
}

// tierOf takes the matches of a row, each with a package and a test.
func tierOf(named [][]string) string {
	inGate := 0
	for _, name := range named {
		if suite.InGate("./"+name[1], name[2]) {
			inGate++
		}
	}
	switch inGate {
	case 0:
		return "all"
	case len(named):
		return "gate"
	}
	return "both"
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
