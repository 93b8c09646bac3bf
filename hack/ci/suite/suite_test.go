package suite

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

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

// flags omits the packages, which make a search slow.
func flags(j Job) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(j.Command), func(word string) bool { return strings.HasPrefix(word, "./") }), " ")
}

// runs counts the jobs whose command lines select a test.
func runs(jobs []Job, pkg, test string) (count int) {
	excludes := func(flag []string) bool { return regexp.MustCompile(flag[2]).MatchString(test) == (flag[1] == "skip") }
	for _, j := range jobs {
		hasPackage := j.Dir == pkg || slices.Contains(j.Command, pkg)
		if hasPackage && !slices.ContainsFunc(selection.FindAllStringSubmatch(flags(j), -1), excludes) {
			count++
		}
	}
	return count
}

func TestEachTestHasItsTier(t *testing.T) {
	s, err := readSources(checkout, Options{})
	if err != nil {
		t.Fatal(err)
	}
	gate := jobsOf(t, Options{}, "test", "test-gate")
	all := jobsOf(t, Options{}, "test", "test-long", "test-install", "test-kubernetes", "test-nodes")
	unknown := slices.Concat(gateLong, gateNodes, longestOnHosts)
	for pkg, tests := range s.tests {
		unknown = without(unknown, tests)
		for _, test := range tests {
			if count := runs(all, pkg, test); count != 1 {
				t.Errorf("the full tier runs %s %s %d times", pkg, test, count)
			}
			if count := runs(gate, pkg, test); (count == 1) != InGate(pkg, test) {
				t.Errorf("the gate runs %s %s %d times, which InGate contradicts", pkg, test, count)
			}
		}
	}
	if len(unknown) > 0 {
		t.Errorf("these tests do not exist: %v", unknown)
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
