package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
)

const (
	module       = "github.com/etcdha/etcdha/"
	slowestCount = 20
)

// readFiles calls visit for each package in files that are named TARGET.JOB.json.
func readFiles(names []string, visit func(target string, s *testRun)) error {
	for _, name := range names {
		file, err := os.Open(name)
		if err != nil {
			return err
		}
		target, _, _ := strings.Cut(filepath.Base(name), ".")
		err = read(file, func(event) {}, func(s *testRun) { visit(target, s) })
		if err := errors.Join(err, file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// seconds returns the time of a test, or the sum of its subtests if that is more: go test does not count parallel subtests.
func (t *test) seconds() float64 {
	var sum float64
	for _, sub := range t.subtests {
		sum += sub.seconds()
	}
	return max(t.elapsed, sum)
}

// slowest lists the top-level tests that took longest. Results from the cache took no time.
func slowest(w io.Writer, files []string) error {
	type row struct {
		seconds      float64
		target, name string
	}
	var rows []row
	err := readFiles(files, func(target string, s *testRun) {
		cached := strings.Contains(s.lastLine(), "\t(cached)")
		for _, t := range s.tests {
			if t.parent == nil && !cached {
				rows = append(rows, row{t.seconds(), target, strings.TrimPrefix(s.name, module) + "." + t.name})
			}
		}
	})
	if err != nil || len(rows) == 0 {
		return err
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.seconds, a.seconds) })
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nslowest tests, with parallel subtests added up:")
	for _, r := range rows[:min(len(rows), slowestCount)] {
		fmt.Fprintf(table, "%7.1f s\t%s\t%s\n", r.seconds, r.target, r.name)
	}
	return table.Flush()
}

// message matches the first line of what a test has reported.
var message = regexp.MustCompile(`^ +\w+\.go:\d+: `)

// failed repeats why tests have failed, because a service may keep only the end of a long output.
func failed(w io.Writer, files []string) error {
	return readFiles(files, func(_ string, s *testRun) {
		for _, t := range s.tests {
			if t.result != "fail" || t.log.Len() == 0 {
				continue
			}
			fmt.Fprint(w, "\n", t.verdict)
			for _, line := range aroundLastMessage(t.log.String()) {
				fmt.Fprintf(w, "%.200s\n", line)
			}
		}
	})
}

func aroundLastMessage(log string) []string {
	const around = 6
	lines := strings.Split(strings.TrimSuffix(log, "\n"), "\n")
	last := len(lines) - 1
	for last > 0 && !message.MatchString(lines[last]) {
		last--
	}
	return lines[max(0, last-around):min(len(lines), last+around+1)]
}

// needs matches the message with which package internal/testing/need skips a test.
var needs = regexp.MustCompile(`(?m)\b(needs .+): (make .+)$`)

// omitted lists what make test has left out: the tests that lack something, and those of other targets.
func omitted(w io.Writer, files []string) error {
	counts := make(map[string]int) // by the other columns
	err := readFiles(files, func(_ string, s *testRun) {
		for _, t := range s.tests {
			if t.result != "skip" {
				continue
			}
			if m := needs.FindStringSubmatch(t.log.String()); m != nil {
				counts[m[1]+"\t"+m[2]]++
			}
		}
	})
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nTESTS\tLEFT OUT\tRUN")
	for _, columns := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(table, "%5d\t%s\n", counts[columns], columns)
	}
	fmt.Fprintln(table, "\tfull sweeps and further scripts\tmake test-gate")
	fmt.Fprintln(table, "\tthe tests whose names end in _long\tmake test-all")
	fmt.Fprintln(table, "\traces, browser, Kubernetes, real nodes, installation\tmake test-all")
	return table.Flush()
}
