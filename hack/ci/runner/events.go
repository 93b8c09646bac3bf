package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
)

// An event is a line of go test -json; see go doc test2json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// A test is one run of a test or of a subtest.
type test struct {
	name     string
	result   string // "pass", "fail" or "skip"; empty if the test has not ended
	elapsed  float64
	verdict  string // its line "--- FAIL: ..."
	log      strings.Builder
	parent   *test
	subtests []*test
}

// A testRun is one run of the tests of a package.
type testRun struct {
	name    string
	result  string
	tests   []*test // with subtests, in the order of their start
	byName  map[string]*test
	output  []string // lines outside of the logs of tests: prints, panics, races, and last the result
	partial string   // the start of a line that is longer than one event
	inRace  bool
}

// read calls each for every event, and ended for every package, also if the events stop before its result.
func read(r io.Reader, each func(event), ended func(*testRun)) error {
	running := make(map[string]*testRun)
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, math.MaxInt)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			e = event{Output: lines.Text() + "\n"}
		}
		each(e)
		if e.Package == "" {
			continue
		}
		s := running[e.Package]
		if s == nil {
			s = &testRun{name: e.Package, byName: make(map[string]*test)}
			running[s.name] = s
		}
		s.add(e)
		if s.result != "" {
			ended(s)
			delete(running, s.name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(running)) {
		ended(running[name])
	}
	return lines.Err()
}

func (s *testRun) add(e event) {
	t := s.byName[e.Test]
	switch e.Action {
	case "run":
		s.start(e.Test)
	case "pass", "fail", "skip":
		if e.Test == "" {
			s.result = e.Action
		} else if t != nil {
			t.result, t.elapsed = e.Action, e.Elapsed
		}
	case "output":
		if s.partial != "" && frame.MatchString(e.Output) { // a test has printed without a newline
			s.output, s.partial = append(s.output, s.partial+"\n"), ""
		}
		s.partial += e.Output
		if strings.HasSuffix(s.partial, "\n") {
			s.addLine(t, s.partial)
			s.partial = ""
		}
	}
}

func (s *testRun) start(name string) {
	t := &test{name: name}
	s.tests, s.byName[name] = append(s.tests, t), t
	for t.parent == nil && strings.Contains(name, "/") { // the name of a subtest may have slashes of its own
		name = name[:strings.LastIndex(name, "/")]
		t.parent = s.byName[name]
	}
	if t.parent != nil {
		t.parent.subtests = append(t.parent.subtests, t)
	}
}

// frame matches the lines by which package testing announces tests and their results.
var frame = regexp.MustCompile(`^(=== [A-Z]+|--- (PASS|FAIL|SKIP):) `)

// addLine sorts a line. go test assigns a panic or a race to the test that printed last, which may pass. So only an indented line
// counts as the log of t.
func (s *testRun) addLine(t *test, line string) {
	if line == "==================\n" {
		s.inRace = !s.inRace
	}
	switch {
	case t != nil && frame.MatchString(line):
		t.verdict = line
	case t != nil && !s.inRace && strings.HasPrefix(line, "    "):
		t.log.WriteString(line)
	default:
		s.output = append(s.output, line)
	}
}

// lastLine returns the line of the result, such as "ok PACKAGE (cached)".
func (s *testRun) lastLine() string {
	if len(s.output) == 0 {
		return ""
	}
	return s.output[len(s.output)-1]
}

// String returns one line for a package that has passed. Otherwise it omits only the logs of passed and skipped tests.
func (s *testRun) String() string {
	if s.result == "pass" || s.result == "skip" {
		return cmp.Or(s.storyLine(), s.lastLine())
	}
	var b strings.Builder
	for _, t := range s.tests {
		switch {
		case t.result == "fail":
			b.WriteString(t.verdict + t.log.String())
		case t.result == "" && t.log.Len() > 0:
			b.WriteString("--- INTERRUPTED: " + t.name + "\n" + t.log.String())
		}
	}
	return b.String() + strings.Join(s.output, "") + s.partial + s.storyLine()
}

// storyLine returns the line of the result for a test binary that ran without go test, which would have printed one. Otherwise it
// returns "".
func (s *testRun) storyLine() string {
	if len(s.tests) == 0 || strings.Contains(s.lastLine(), "\t"+s.name) {
		return ""
	}
	story, result := s.tests[0], "FAIL"
	if s.result == "pass" {
		result = strings.Replace(story.result, "pass", "ok", 1)
	}
	return fmt.Sprintf("%-4s\t%s\t%s\t%.0fs\n", result, s.name, story.name, story.seconds())
}
