// Package golden compares what a test has found with a file in testdata, so that a change shows in the diff of a commit.
package golden

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Update is the flag -update of go test.
var Update = flag.Bool("update", false, "rewrite the golden files; read the difference before you commit it")

// Check fails the test unless the file has exactly the given lines, sorted and without duplicates. With -update, it writes the file.
func Check(t testing.TB, file string, lines []string) {
	t.Helper()
	lines = slices.Compact(slices.Sorted(slices.Values(lines)))
	got := strings.Join(lines, "\n") + "\n"

	if *Update {
		expect.NoError(t, os.WriteFile(file, []byte(got), 0o644))
	}

	want, err := os.ReadFile(file)
	expect.NoError(t, err)
	expect.Equal(t, file+", which go test -update rewrites", strings.Split(got, "\n"), strings.Split(string(want), "\n"))
}
