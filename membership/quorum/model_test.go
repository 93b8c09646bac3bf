package quorum

import (
	"fmt"
	"slices"
	"strings"
)

// model has the behaviour of operators, and the bounds of the exploration.
type model struct {
	voters, learners int    // at most, in the beginning
	room             int    // maximum number of members, at most the number of slots
	failures         []slot // conditions of a failed member
	rules            []rule
	// may reports whether an operator takes a safe step. busy means that the other operator has a pending
	// step.
	may func(busy bool, s State, step Step) bool
	// during returns what a step tolerates while it is taken.
	during func(State, Step) Count
	// shared means that a step promises no more than steps taken at the same time.
	shared bool

	known map[[slots]slot][]Step // choices
}

// Rules that keep operators apart.
var (
	withLock    = func(busy bool, _ State, _ Step) bool { return !busy }
	withoutLock = func(_ bool, s State, step Step) bool { return !s.NeedsLock(step) }
)

// sound has the real rules, and operators that follow them.
var sound = model{
	voters: 5, learners: 1, room: 6, failures: []slot{silent, behind, rotten},
	rules: rules, may: withLock, during: During,
}

// event leads from one world to another.
type event struct {
	before world
	verb   string // "" at the beginning
	who    int    // a slot, or an operator
	step   Step
}

func (e event) String() string {
	switch {
	case e.step.Kind == AddLearner:
		return fmt.Sprintf("operator %c looks, and is going to add a learner", 'A'+e.who)
	case e.step.Kind != "":
		return fmt.Sprintf("operator %c looks, and is going to %s %v", 'A'+e.who, e.step.Kind, e.step.ID)
	case e.verb == "acts" || e.verb == "dies":
		return fmt.Sprintf("operator %c %s", 'A'+e.who, e.verb)
	default:
		return fmt.Sprintf("%d %s", e.who+1, e.verb)
	}
}

// run explores every world that can be reached. It returns their number, and the shortest story with an
// unexpected loss of quorum.
func (m model) run() (worlds int, story []string) {
	m.known = make(map[[slots]slot][]Step)
	seen := make(map[world]event)
	var queue []world

	visit := func(w world, e event) (violation bool) {
		w.canonical()
		if _, known := seen[w]; known {
			return false
		}
		seen[w] = e
		if w.lost() {
			story = tell(seen, w)
			return w.promised()
		}
		queue = append(queue, w)
		return false
	}

	for w := range m.beginnings {
		visit(w, event{})
	}
	for len(queue) > 0 {
		w := queue[0]
		queue = queue[1:]
		for next, e := range m.from(w) {
			if visit(next, e) {
				return len(seen), story
			}
		}
	}
	return len(seen), nil
}

// tell returns the story from the beginning to a world.
func tell(seen map[world]event, w world) []string {
	story := []string{w.String() + ": quorum is lost"}
	for seen[w].verb != "" {
		e := seen[w]
		story = append(story, e.before.String()+": "+e.String())
		w = e.before
	}
	slices.Reverse(story)
	return story
}

// beginnings yields every cluster that has a quorum.
func (m model) beginnings(yield func(world) bool) {
	conditions := append([]slot{up}, m.failures...)
	for voters := 1; voters <= m.voters; voters++ {
		for learners := range m.learners + 1 {
			for v := range multisets(voters, len(conditions)) {
				for l := range multisets(learners, len(conditions)+1) {
					w := world{accounts: [operators + 1]account{void, void, void}}
					for i, c := range v {
						w.slots[i] = conditions[c] | votesBit
					}
					for i, c := range l {
						w.slots[voters+i] = append(conditions, unstarted)[c]
					}
					if w.lost() {
						continue
					}
					w.accounts[current] = account(w.state().Count().Tolerates())
					if !yield(w) {
						return
					}
				}
			}
		}
	}
}

// from yields the next possible worlds with their events.
func (m model) from(w world) func(func(world, event) bool) {
	return func(yield func(world, event) bool) {
		for i := range w.slots {
			if !m.befall(w, i, yield) {
				return
			}
		}
		for op := range operators {
			if !m.operate(w, op, yield) {
				return
			}
		}
	}
}

// befall lets a healthy member fail, or a failed one recover.
func (m model) befall(w world, i int, yield func(world, event) bool) bool {
	switch w.slots[i].condition() {
	case gone, rotten:
		return true
	case up:
		for _, how := range m.failures {
			next := w
			next.fail(i, how)
			if !yield(next, event{before: w, verb: "becomes " + conditionNames[how], who: i}) {
				return false
			}
		}
		return true
	default:
		next := w
		next.slots[i] = next.slots[i].with(up)
		return yield(next, event{before: w, verb: "comes up", who: i})
	}
}

// operate lets an operator without a step observe and choose one. An operator with a step takes it or dies.
func (m model) operate(w world, op int, yield func(world, event) bool) bool {
	if w.pending[op] != 0 {
		acted, died := w, w
		acted.act(op, m.room, m.shared)
		died.forget(op)
		return yield(acted, event{before: w, verb: "acts", who: op}) && yield(died, event{before: w, verb: "dies", who: op})
	}
	s := w.state()
	for _, step := range m.choices(w, s) {
		if !m.may(w.pending[1-op] != 0, s, step) {
			continue
		}
		next := w
		next.intend(op, step, m.during(s, step))
		if !yield(next, event{before: w, verb: "looks", who: op, step: step}) {
			return false
		}
	}
	return true
}

// choices returns the steps that are safe under some leader.
func (m model) choices(w world, s State) []Step {
	for i := range w.slots {
		w.slots[i] &= votesBit | conditionBits
	}
	safe, known := m.known[w.slots]
	if known {
		return safe
	}

	for _, leader := range s.Members {
		s.Leader = leader.ID
		for _, kind := range kinds[1:] {
			for _, member := range s.Members {
				step := Step{kind, member.ID}
				if kind == AddLearner {
					step.ID = 0
				}
				if !slices.Contains(safe, step) && verdict(m.rules, s, step) == "" {
					safe = append(safe, step)
				}
			}
		}
	}

	m.known[w.slots] = safe
	return safe
}

var conditionNames = map[slot]string{unstarted: "unstarted", silent: "silent", behind: "behind", rotten: "corrupt", up: "up"}

// String names members by the numbers of their slots, which can change with each event.
func (w world) String() string {
	var words []string
	for i, slot := range w.slots {
		if slot == gone {
			continue
		}
		word := fmt.Sprintf("%d=%s", i+1, conditionNames[slot.condition()])
		if !slot.votes() {
			word += "(learner)"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}
