package quorum

import (
	"runtime"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// bounds is a set of states that a test examines completely.
type bounds struct {
	title            string
	voters, learners int // at most
	conditions       []Member
	nonsense         bool // also tries invalid steps
}

// exhaustive has every state that an observer can see, up to seven voters and two learners. It also has impossible
// states with fewer members, because a server may return wrong answers.
var exhaustive = []bounds{
	{"possible", 7, 2, possible, false},
	{"all, few learners", 3, 1, every, true},
	{"all, few voters", 2, 2, every, true},
	{"all, no learners", 5, 0, every, true},
}

// each calls look for every state of b, concurrently, until it returns false. It returns the number of
// states.
func (b bounds) each(look func(State) bool) (states int) {
	type part struct{ voters, learners int }
	parts := make(chan part, (b.voters+1)*(b.learners+1))
	for voters := b.voters; voters > 0; voters-- { // the longest first
		for learners := b.learners; learners >= 0; learners-- {
			parts <- part{voters, learners}
		}
	}
	close(parts)

	var mu sync.Mutex
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for p := range parts {
				n := 0
				for s := range statesOf(p.voters, p.learners, b.conditions) {
					n++
					if !look(s) {
						break
					}
				}
				mu.Lock()
				states += n
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return states
}

// The rules and the oracle agree about every step in every state, including the reason of a refusal.
func TestRulesAgreeWithTheOracle(t *testing.T) {
	for _, b := range rounds.Of(exhaustive, []bounds{{"possible, five voters", 5, 1, possible, false}}) {
		t.Run(b.title, func(t *testing.T) {
			var mu sync.Mutex
			verdicts := make(map[Reason]int)
			states := b.each(func(s State) bool {
				found := make(map[Reason]int)
				steps := stepsOf(s)
				if b.nonsense {
					steps = append(steps, nonsense...)
				}
				for _, step := range steps {
					is, want := verdict(rules, s, step), oracle(s, step)
					if is != want {
						t.Errorf("%v: %q, the oracle says %q\n%s", step, is, want, describe(s))
						return false
					}
					found[is]++
				}
				mu.Lock()
				defer mu.Unlock()
				for reason, n := range found {
					verdicts[reason] += n
				}
				return true
			})
			total := 0
			for _, n := range verdicts {
				total += n
			}
			t.Logf("%d states, %d steps, %d of them safe: %v", states, total, verdicts[""], verdicts)
		})
	}
}

// verdict returns the reason of a refusal, or "".
func verdict(rules []rule, s State, step Step) Reason {
	if r := firstBrokenRule(rules, s, step); r != nil {
		return r.reason
	}
	return ""
}
