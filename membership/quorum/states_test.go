package quorum

import (
	"iter"
	"slices"
	"strings"
)

// every has all combinations of a member's fields, possible or not.
var every = func() (all []Member) {
	for i := range 16 {
		all = append(all, Member{Started: i&8 != 0, Answers: i&4 != 0, CaughtUp: i&2 != 0, Corrupt: i&1 != 0})
	}
	return all
}()

// possible has the combinations that an observer can see: a member that answers has started, one that has
// caught up has answered, and only a started member can be corrupt.
var possible = slices.DeleteFunc(slices.Clone(every), func(m Member) bool {
	if !m.Started && (m.Answers || m.Corrupt) {
		return true
	}
	return m.CaughtUp && !m.Answers
})

// multisets yields all ways to take n of k kinds, as indices in ascending order.
func multisets(n, k int) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		set := make([]int, n)
		for {
			if !yield(set) {
				return
			}
			i := n - 1
			for i >= 0 && set[i] == k-1 {
				i--
			}
			if i < 0 {
				return
			}
			for next := set[i] + 1; i < n; i++ {
				set[i] = next
			}
		}
	}
}

// statesOf yields every state with these numbers of voters and learners, up to renaming, without a leader and
// with each voter as the leader. A state is valid until the next one.
func statesOf(voters, learners int, conditions []Member) iter.Seq[State] {
	return func(yield func(State) bool) {
		for v := range multisets(voters, len(conditions)) {
			for l := range multisets(learners, len(conditions)) {
				members := membersOf(v, l, conditions)
				for i := range voters + 1 {
					if i > 1 && v[i-1] == v[i-2] { // equals the state with the previous leader
						continue
					}
					if !yield(State{Members: members, Leader: ID(i)}) {
						return
					}
				}
			}
		}
	}
}

var names = strings.Fields("m1 m2 m3 m4 m5 m6 m7 m8 m9")

func membersOf(voters, learners []int, conditions []Member) []Member {
	members := make([]Member, 0, len(voters)+len(learners))
	for i, condition := range slices.Concat(voters, learners) {
		m := conditions[condition]
		m.ID = ID(i + 1)
		m.Name = names[i]
		m.Learner = i >= len(voters)
		members = append(members, m)
	}
	return members
}

// stranger is an id that is in no state.
const stranger = ID(99)

// stepsOf returns every step of a state, once for members that are alike.
func stepsOf(s State) []Step {
	steps := make([]Step, 0, 1+4*len(s.Members))
	steps = append(steps, Step{Kind: AddLearner})
	for i := range s.Members {
		if s.likeAnEarlierOne(i) {
			continue
		}
		for _, kind := range targeted {
			steps = append(steps, Step{kind, s.Members[i].ID})
		}
	}
	return steps
}

// nonsense has steps that are invalid in any state.
var nonsense = []Step{
	{Heal, 1}, {Heal, stranger}, {"dance", 1},
	{Promote, stranger}, {Remove, stranger}, {Update, stranger}, {MoveLeader, stranger},
}

// targeted has the kinds of steps with a target member.
var targeted = []Kind{Promote, Remove, Update, MoveLeader}

func (s State) likeAnEarlierOne(i int) bool {
	m := &s.Members[i]
	for j := range i {
		other := &s.Members[j]
		neitherLeads := m.ID != s.Leader && other.ID != s.Leader
		sameRole := m.Learner == other.Learner && m.Started == other.Started
		sameHealth := m.Answers == other.Answers && m.CaughtUp == other.CaughtUp && m.Corrupt == other.Corrupt
		if neitherLeads && sameRole && sameHealth {
			return true
		}
	}
	return false
}

// describe formats a state for failure messages.
func describe(s State) string {
	var lines []string
	for _, m := range s.Members {
		words := []string{m.label()}
		for _, word := range []struct {
			is   bool
			text string
		}{
			{m.ID == s.Leader, "leader"}, {m.Learner, "learner"}, {m.Started, "started"}, {m.Answers, "answers"},
			{m.CaughtUp, "caught-up"}, {m.Corrupt, "corrupt"},
		} {
			if word.is {
				words = append(words, word.text)
			}
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return strings.Join(lines, "\n")
}
