package suite

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/internal/testing/need"
)

var checkout = os.DirFS("../../..")

func jobsOf(t *testing.T, o Options, targets ...string) (jobs []Job) {
	t.Helper()
	need.Linux(t)
	for _, target := range targets {
		steps, err := Plan(checkout, target, o)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range steps {
			jobs = append(jobs, step.Jobs...)
		}
	}
	return jobs
}

var selection = regexp.MustCompile(` -(?:test\.)?(run|skip)[ =](\S+)`)

// A selector is the command line of a job, parsed.
type selector struct {
	Job
	run, skip *regexp.Regexp
}

// selectorsOf does not call Plan, which would read the sources again for each target.
func (s *sources) selectorsOf(names ...string) (all []selector) {
	for _, name := range names {
		for _, step := range targets[name](s) {
			for _, j := range step.Jobs {
				patterns := map[string]string{"run": "", "skip": "^$"}
				for _, flag := range selection.FindAllStringSubmatch(strings.Join(j.Command, " "), -1) {
					patterns[flag[1]] = flag[2]
				}
				all = append(all, selector{j, regexp.MustCompile(patterns["run"]), regexp.MustCompile(patterns["skip"])})
			}
		}
	}
	return all
}

// fullRuns counts the jobs that select a test, and do not shorten it.
func (s *sources) fullRuns(jobs []selector, pkg, test string) (count int) {
	for _, j := range jobs {
		hasPackage := j.Dir == pkg || slices.Contains(j.Command, pkg)
		isSelected := hasPackage && j.run.MatchString(test) && !j.skip.MatchString(test)
		isShort := slices.Contains(j.Command, "-short") && s.isShortened(pkg, test)
		if isSelected && !isShort {
			count++
		}
	}
	return count
}

// mayRunTwice reports whether a test has the name of a shortened test in another package. go test selects by name alone.
func (s *sources) mayRunTwice(pkg, test string) bool {
	namesakes := s.packages(func(other, name string) bool { return name == test && s.isShortened(other, name) })
	return len(namesakes) > 0 && !s.isShortened(pkg, test)
}

func TestEachTestHasItsTier(t *testing.T) {
	need.Linux(t)
	s, err := readSources(checkout, Options{})
	if err != nil {
		t.Fatal(err)
	}
	gate := s.selectorsOf("test", "test-gate")
	all := s.selectorsOf("test", "test-long", "test-install", "test-kubernetes", "test-nodes")
	unknown := slices.Concat(gateLong, gateNodes, longestOnHosts, needWholeMachine, withSeveralAPIServers)
	for pkg, tests := range s.tests {
		unknown = without(unknown, tests)
		for _, test := range tests {
			if count := s.fullRuns(all, pkg, test); count == 0 || count > 1 && !s.mayRunTwice(pkg, test) {
				t.Errorf("the full tier runs %s %s in full %d times", pkg, test, count)
			}
			if count := s.fullRuns(gate, pkg, test); (count > 0) != InGate(pkg, test) {
				t.Errorf("the gate runs %s %s in full %d times, which InGate contradicts", pkg, test, count)
			}
		}
	}
	for pkg, tests := range shortInGate {
		unknown = append(unknown, without(tests, s.shortened[pkg])...)
	}
	if len(unknown) > 0 {
		t.Errorf("these tests do not exist: %v", unknown)
	}
}

func TestShortFormsAreFound(t *testing.T) {
	s, err := readSources(fstest.MapFS{
		"a/a_test.go": {Data: []byte(`package a
func TestWhole(t *testing.T) { unthinned() }
func TestSkipped(t *testing.T) { rounds.FullOnly(t) }
func TestThinned(t *testing.T) { newSweep().play() }
func unthinned() {}
`)},
		"a/b_test.go": {Data: []byte(`package a
func (s sweep) play() { thinned() }
func thinned() { rounds.Of[int](10, 1) }
`)},
	}, Options{})
	if want := []string{"TestSkipped", "TestThinned"}; err != nil || !slices.Equal(s.shortened["./a"], want) {
		t.Errorf("got %v, %v; want %v", s.shortened, err, want)
	}
}

func TestStoriesAreSelected(t *testing.T) {
	var names []string
	for _, j := range jobsOf(t, Options{Story: "TestPods|TestRewiring", Versions: []string{"1.29", "1.33"}}, "test-versions") {
		names = append(names, j.Name)
	}
	if want := []string{"1.29.TestRewiring", "1.29.TestPods", "1.33.TestRewiring", "1.33.TestPods"}; !slices.Equal(names, want) {
		t.Errorf("got %v, want %v", names, want)
	}
	if _, err := Plan(checkout, "test-nodes", Options{Story: "NoSuchStory"}); err == nil {
		t.Error("a selection without a story would pass")
	}
}
