// Package released helps tests to detect incompatible changes. Scripts, programs and dashboards rely on released
// flags, fields and metrics.
//
// These are listed in testdata/released-*.txt of the package that has them. Each line has one of them with everything
// that determines its meaning: a flag with its type and default, a metric with its labels. New lines may be added, but
// no line may be changed or removed.
package released

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

var add = flag.Bool("release", false, "add what is new to the lists of what was released")

// Check fails the test for each line of a list that is missing in offered.
func Check(t testing.TB, list string, offered []string) {
	t.Helper()
	data, err := os.ReadFile(list)
	isNewList := *add && errors.Is(err, fs.ErrNotExist)
	if err != nil && !isNewList {
		t.Fatal(err)
	}

	promised := strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
	for _, line := range promised {
		if line != "" && !slices.Contains(offered, line) {
			t.Errorf("%s: released, but now missing or changed:\n  %s", list, line)
		}
	}

	if !*add || t.Failed() {
		return
	}
	all := slices.Concat(promised, offered)
	slices.Sort(all)
	text := strings.TrimPrefix(strings.Join(slices.Compact(all), "\n"), "\n") + "\n"
	if err := os.WriteFile(list, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
