package quorum

import "slices"

// Kind is the type of a step. Its values appear in messages to the user.
type Kind string

const (
	AddLearner Kind = "add"         // adds a member that does not vote yet
	Promote    Kind = "promote"     // turns a learner into a voter
	Remove     Kind = "remove"      // removes a voter or a learner
	Update     Kind = "update"      // changes a member's peer URLs; wrong URLs make the member unreachable
	MoveLeader Kind = "move-leader" // transfers the leadership to another voter

	// Heal means that the operator waits until the member runs, responds and has caught up. This step does not change
	// the membership. It does not repair corrupt data either: a corrupt member has to be replaced.
	Heal Kind = "heal"
)

// Step is a single membership change.
type Step struct {
	Kind Kind

	// ID identifies the target member. For AddLearner, it is the new member's ID, or 0 if unknown.
	ID ID
}

// After returns the state after the step. It does not change s.
//
// An added learner has the step's ID and has not started. An updated member is treated as failed until it is seen at
// its new URLs, unless it is the only member. After a Heal, the state has a leader if enough voters respond. The choice
// of that leader is a guess, so the caller should observe the cluster again.
func (s State) After(step Step) State {
	s.Members = slices.Clone(s.Members)
	if step.Kind == AddLearner {
		s.Members = append(s.Members, Member{ID: step.ID, Learner: true})
		return s
	}

	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == step.ID })
	if i < 0 {
		return s
	}

	m := &s.Members[i]
	switch step.Kind {
	case Promote:
		m.Learner = false
	case Remove:
		s.Members = slices.Delete(s.Members, i, i+1)
		if s.Leader == step.ID {
			s.Leader = 0
		}
	case Update:
		if len(s.Members) > 1 { // peer URLs matter only if the member has peers
			return s.Lose(step.ID)
		}
	case MoveLeader:
		s.Leader = step.ID
	case Heal:
		m.Started = true
		m.Answers = true
		m.CaughtUp = true
		s.elect()
	}

	return s
}

// elect picks a leader if the state has no leader and enough voters respond. It picks the first healthy voter, or else
// the first voter that can still vote.
func (s *State) elect() {
	if s.Leader != 0 || !s.Count().canCommit() {
		return
	}

	for _, isEligible := range []func(Member) bool{Member.Able, Member.canVote} {
		i := slices.IndexFunc(s.Members, func(m Member) bool { return !m.Learner && isEligible(m) })
		if i >= 0 {
			s.Leader = s.Members[i].ID
			return
		}
	}
}

// During returns the voter counts to rely on while the step is in progress. The exact moment of the change is unknown,
// so During compares the states before and after the step and picks the less fault-tolerant state.
func During(s State, step Step) Count {
	before, after := s.Count(), s.After(step).Count()
	if after.Tolerates() < before.Tolerates() {
		return after
	}
	return before
}

// NeedsLock reports whether the step needs the membership lock, which lets only one operator change the members at a time.
// A step needs the lock if it removes or endangers a member that another operator may rely on. Such a step is safe only if
// nobody else changes the membership between the observation s and the moment when the step takes effect. While another
// operator could hold the lock, no operator may act without it, because that could make the holder's step unsafe.
//
// A step that takes no healthy member away needs no lock. Several operators can take such steps concurrently, even with
// outdated observations. The cluster's fault tolerance is then the lowest value that [During] returns for any of the
// steps.
//
// During a NOSPACE or CORRUPT alarm, etcd grants no leases, so nobody can hold the lock. A corrupt member is then removed
// without the lock, even if the quorum still depends on its vote. In this case, a second operator with an outdated
// observation can remove one voter too many.
func (s State) NeedsLock(step Step) bool {
	switch step.Kind {
	case AddLearner, Promote, MoveLeader, Heal:
		return false
	case Remove:
		m, ok := s.Member(step.ID)
		return !ok || m.Able()
	default:
		return true
	}
}
