package quorum

import (
	"fmt"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// mutated has small bounds in which every rule matters.
var mutated = []bounds{
	{"possible", 3, 1, possible, true}, // first, because it already shows a rule that refuses too much
	{"all, with a learner", 2, 1, every, true},
	{"all, without one", 3, 0, every, true},
	{"possible, with reserve", 4, 0, possible, false},
}

// The oracle notices each rule that is removed or always refuses. A few rules only give a better reason for
// steps that other rules refuse as well.
func TestOracleNoticesEachRule(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	reasonOnly := map[string]string{
		"promote no-such-member":     "who does not exist is no learner",
		"move-leader no-such-member": "who does not exist has not started",
		"add corrupt-leader":         "who is corrupt is a voter that is not able",
		"remove last-voter":          "who is the only voter leads",
	}
	for i, r := range rules {
		name := fmt.Sprintf("%s %s", r.kind, r.reason)
		without := slices.Delete(slices.Clone(rules), i, i+1)
		passed, other := differences(r.kind, without, mutated)
		switch _, known := reasonOnly[name]; {
		case passed+other == 0:
			t.Errorf("removing %q changes nothing", name)
		case known != (passed == 0):
			t.Errorf("without %q, %d steps pass that are not safe, and %d are refused for another reason", name, passed, other)
		}
		always := slices.Clone(rules)
		always[i].isBroken = func(*change) bool { return true }
		if _, other := differences(r.kind, always, mutated[:1]); other == 0 {
			t.Errorf("%q refuses everything, and the oracle does not notice", name)
		}
		t.Logf("%-26s missing: %5d unsafe steps pass, %5d get another reason", name, passed, other)
	}
}

// differences returns the number of unsafe steps that the rules accept, and of steps with another reason than
// the oracle's. kind limits the steps.
func differences(kind Kind, rules []rule, within []bounds) (passed, other int) {
	look := func(s State) {
		for _, step := range append(stepsOf(s), nonsense...) {
			if kind != "" && kind != step.Kind {
				continue
			}
			switch verdict(rules, s, step) {
			case oracle(s, step):
			case "":
				passed++
			default:
				other++
			}
		}
	}
	for _, b := range within {
		for voters := 1; voters <= b.voters; voters++ {
			for learners := range b.learners + 1 {
				for s := range statesOf(voters, learners, b.conditions) {
					look(s)
				}
			}
		}
	}
	return passed, other
}
