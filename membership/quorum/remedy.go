package quorum

import (
	"slices"
)

// remedyDepth is the maximum number of steps in a remedy. Each additional step multiplies the search effort by the
// number of members, and a longer remedy would amount to a separate plan.
const remedyDepth = 3

// path is a sequence of safe steps, together with the resulting state.
type path struct {
	steps []Step
	heals int // number of Heal steps
	end   State
}

// remedy returns the shortest sequence of steps that makes the given step safe, or nil if more than [remedyDepth] steps
// are needed. Every step in the sequence is itself safe. A remedy never removes a healthy member, and it adds a member
// only as a last resort.
//
// Among equally short remedies, the remedy with the fewest Heal steps wins, because etcdha cannot heal a member.
// Remaining ties are broken by the order of [candidateSteps].
func remedy(s State, step Step) []Step {
	if p := search(s, step, candidateSteps); p != nil {
		return p
	}

	return search(s, step, func(s State) []Step {
		return append(candidateSteps(s), Step{Kind: AddLearner})
	})
}

// search runs a breadth-first search for a sequence of steps that makes the given step safe.
func search(s State, step Step, candidates func(State) []Step) []Step {
	level := []path{{end: s}}
	seen := map[string]bool{s.key(): true}

	for range remedyDepth {
		var next []path
		for _, p := range level {
			next = append(next, p.extend(candidates(p.end))...)
		}
		slices.SortStableFunc(next, func(a, b path) int { return a.heals - b.heals })

		level = nil
		for _, p := range next {
			if firstBrokenRule(rules, p.end, step) == nil {
				return p.steps
			}
			if key := p.end.key(); !seen[key] {
				seen[key] = true
				level = append(level, p)
			}
		}
	}

	return nil
}

// extend returns one longer path for each of the given steps that can safely follow p.
func (p path) extend(steps []Step) []path {
	var out []path
	for _, step := range steps {
		longer := path{append(slices.Clone(p.steps), step), p.heals, p.end.After(step)}
		if step.Kind == Heal {
			longer.heals++
		} else if firstBrokenRule(rules, p.end, step) != nil {
			continue
		}
		out = append(out, longer)
	}

	return out
}

// candidateSteps returns the steps that a remedy may use. It does not check whether they are safe.
func candidateSteps(s State) []Step {
	var candidates []Step
	for _, option := range []struct {
		kind       Kind
		isEligible func(Member) bool
	}{
		{Promote, func(m Member) bool { return m.Learner }},
		{Remove, func(m Member) bool { return !m.Able() }},
		{MoveLeader, func(m Member) bool { return !m.Learner }},
		{Heal, func(m Member) bool { return !m.canVote() }},
	} {
		for _, id := range s.idsWhere(option.isEligible) {
			candidates = append(candidates, Step{option.kind, id})
		}
	}

	return candidates
}

// key encodes the state as a map key. It includes only the fields that the rules examine.
func (s State) key() string {
	key := []byte(s.Leader.String())
	for _, m := range s.Members {
		key = append(key, ' ')
		key = append(key, m.ID.String()...)
		key = append(key, sign(m.Learner), sign(m.Started), sign(m.Answers), sign(m.CaughtUp), sign(m.Corrupt))
	}
	return string(key)
}

// sign returns '+' for true and '-' for false.
func sign(b bool) byte {
	if b {
		return '+'
	}
	return '-'
}
