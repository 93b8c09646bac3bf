package quorum

import (
	"fmt"
	"strings"
)

// Reason is a machine-readable code for why a step was refused. [Refusal.Error] returns the human-readable text.
type Reason string

// The reasons for which [Check] refuses a step.
const (
	NotAChange    Reason = "not-a-change"   // the step's kind is Heal or unknown
	NoSuchMember  Reason = "no-such-member" // no member has the step's ID
	NotALearner   Reason = "not-a-learner"  // only learners can be promoted
	NotAVoter     Reason = "not-a-voter"    // learners cannot lead
	AlreadyLeader Reason = "already-leader" // the target member is already the leader
	NoQuorum      Reason = "no-quorum"      // too few voters answer to commit a change
	NoLeader      Reason = "no-leader"      // no leader answers
	PendingMember Reason = "pending-member" // etcd allows one learner at a time
	CorruptLeader Reason = "corrupt-leader" // the leader would copy its corrupt data to the new member
	VoterDown     Reason = "voter-down"     // a voter is unhealthy, so another failure could cost the quorum
	NotStarted    Reason = "not-started"    // the member has never run
	NotAnswering  Reason = "not-answering"  // the member may be dead
	NotCaughtUp   Reason = "not-caught-up"  // the member lags behind the leader
	CorruptMember Reason = "corrupt-member" // the member's data is wrong and must not spread
	LastVoter     Reason = "last-voter"     // removing the only voter would destroy the cluster
	IsLeader      Reason = "is-leader"      // removing the leader would fail its pending requests
	LosesQuorum   Reason = "would-lose-quorum"
)

// Refusal is the error that [Check] returns for an unsafe step.
type Refusal struct {
	Step    Step
	Reason  Reason
	Members []ID   // the members that cause the refusal
	Remedy  []Step // the shortest sequence of steps that makes Step safe; nil if unknown
	State   State
}

// Error describes the step and the reason, with the names of the members.
func (r *Refusal) Error() string { return r.describeStep() + ": " + r.describeReason() }

func (r *Refusal) describeStep() string {
	if r.Step.Kind == AddLearner {
		return "add a learner"
	}
	return fmt.Sprintf("%s %s", r.Step.Kind, r.State.label(r.Step.ID))
}

// reasonTexts holds the explanations that do not depend on the cluster state.
var reasonTexts = map[Reason]string{
	NotAChange:    "it does not change the membership",
	NoSuchMember:  "there is no such member",
	NotALearner:   "it is already a voter",
	NotAVoter:     "it is a learner, which cannot lead",
	AlreadyLeader: "it is already the leader",
	NoLeader:      "no leader answers",
	NotStarted:    "its etcd has never started",
	NotAnswering:  "it does not answer",
	NotCaughtUp:   "it has not caught up with the leader",
	CorruptMember: "its data is corrupt",
	LastVoter:     "it is the only voter",
	IsLeader:      "it is the leader",
}

func (r *Refusal) describeReason() string {
	switch r.Reason {
	case NoQuorum:
		c := r.State.Count()
		// If no leader and no voter responds, do not claim that quorum is lost. The cluster may have a leader and a quorum
		// that this process cannot reach.
		if r.State.Leader == 0 && c.Able+c.Corrupt == 0 {
			return fmt.Sprintf("no leader is responding, so the state of the %s is unknown (quorum is %d)", plural(c.Voters, "voter"),
				c.Quorum())
		}
		return fmt.Sprintf("quorum is lost: %d of %s %s, quorum is %d", c.Able+c.Corrupt, plural(c.Voters, "voter"), takePart(c), c.Quorum())
	case PendingMember:
		if len(r.Members) > 1 {
			return r.labels() + " are still learners"
		}
		return r.labels() + " is still a learner"
	case CorruptLeader:
		return fmt.Sprintf("the leader %s has corrupt data and would copy it to the new member", r.labels())
	case VoterDown:
		return r.describeProblems()
	case LosesQuorum:
		return r.describeOutcome()
	default:
		return reasonTexts[r.Reason]
	}
}

func takePart(c Count) string {
	if c.Able+c.Corrupt == 1 {
		return "takes part"
	}
	return "take part"
}

// describeOutcome describes the voter counts that the refused step would leave.
func (r *Refusal) describeOutcome() string {
	c := r.State.After(r.Step).Count()
	voters := plural(c.Voters, "voter")
	healthy := fmt.Sprintf("%d healthy, quorum is %d", c.Able, c.Quorum())
	m, _ := r.State.Member(r.Step.ID)

	switch {
	case r.Step.Kind == Promote:
		return fmt.Sprintf("there would be %s with %s", voters, healthy)
	case r.Step.Kind == Update:
		return fmt.Sprintf("if its new URLs are wrong, there would be %s with %s", voters, healthy)
	case m.Able():
		return fmt.Sprintf("%s would be left with %s", voters, healthy)
	default:
		return fmt.Sprintf("%s would be left, of which %d %s, quorum is %d", voters, c.Able+c.Corrupt, takePart(c), c.Quorum())
	}
}

// describeProblems describes what is wrong with each member that caused the refusal.
func (r *Refusal) describeProblems() string {
	var words []string
	for _, id := range r.Members {
		m, _ := r.State.Member(id)
		words = append(words, fmt.Sprintf("the voter %s %s", m.label(), m.problem()))
	}
	return strings.Join(words, ", ")
}

// problem describes why the member is unhealthy.
func (m Member) problem() string {
	switch {
	case !m.Started:
		return "has never started"
	case !m.Answers:
		return "does not answer"
	case !m.CaughtUp:
		return "has not caught up"
	default:
		return "has corrupt data"
	}
}

func (r *Refusal) labels() string {
	var names []string
	for _, id := range r.Members {
		names = append(names, r.State.label(id))
	}
	return strings.Join(names, ", ")
}

// label returns the name of a member, or the id if it has no name or is not listed.
func (s State) label(id ID) string {
	if m, ok := s.Member(id); ok {
		return m.label()
	}
	return id.String()
}
