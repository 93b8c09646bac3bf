package membership

import (
	"errors"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// A proposal is a command line that etcdha may advise, together with the goal that the command would pursue. The line is
// printed only after the planner has accepted that goal.
type proposal struct {
	line    advice.Command
	goal    Goal
	usesSSH bool
}

// try plans a proposal as its command would. It returns the expected result, or the error with which the command would end.
func (o *Observation) try(p proposal) (*Observation, error) {
	seen := *o
	seen.promotesOnOldEtcd = p.usesSSH

	plan, err := seen.plan(p.goal)
	if err != nil {
		return nil, err
	}
	if refused, found := firstRefused(plan); found {
		return nil, &refusedError{refused}
	}

	for _, planned := range plan {
		s := planned.Step
		s.ID = o.idOf(s)
		o = o.After(s)
	}
	return o, nil
}

// refusedError holds a refused step. Its remedy is not computed in advance, because a remedy consists of further proposals.
type refusedError struct{ step Planned }

func (e *refusedError) Error() string { return e.step.Refused().Error() }

// accepts reports whether the planner accepts a proposal.
func (o *Observation) accepts(p proposal) bool {
	_, err := o.try(p)
	return err == nil
}

// advise returns the line of a proposal if the planner accepts it. Otherwise, it returns the hint of the refusal after the
// proposal's purpose, such as "to add a voter". It is empty if that refusal has no hint.
func (o *Observation) advise(purpose string, p proposal) advice.Hint {
	_, err := o.try(p)
	if err == nil {
		return p.line.Hint()
	}

	hint := hintOf(err)
	if hint.IsZero() {
		return advice.Hint{}
	}
	return advice.Hintf("%s, %s", purpose, hint)
}

// hintOf returns the advice for an error of [Observation.try], if it has any.
func hintOf(err error) advice.Hint {
	if refused, ok := errors.AsType[*refusedError](err); ok {
		return refused.step.Remedy()
	}
	return fail.Hint(err)
}

// Obstacle returns an empty hint if the planner accepts a goal. Otherwise, it returns what has to happen first, or else the reason of
// the refusal. A message that names the line for a goal puts this before that line.
func (o *Observation) Obstacle(g Goal) advice.Hint {
	_, err := o.try(proposal{goal: g})
	if err == nil {
		return advice.Hint{}
	}
	return hintOf(err).Or(advice.Hintf("this is refused for now: %v", err))
}

// prerequisite is like [Observation.Obstacle], but never begins with "first:". The caller says what comes in which order.
func (o *Observation) prerequisite(g Goal) advice.Hint {
	_, err := o.try(proposal{goal: g})
	if refused, ok := errors.AsType[*refusedError](err); ok && refused.step.risksQuorum() {
		return refused.step.quorumRemedy().Or(o.Obstacle(g))
	}
	return o.Obstacle(g)
}

// replaceOrRemove returns the advice for a lost member: the replacement if the planner accepts it, or else the removal. A
// replacement is refused while another voter is down, or while the cluster has a learner. It is empty if both are refused.
func (o *Observation) replaceOrRemove(replacement, removal proposal) advice.Hint {
	if o.accepts(replacement) {
		return advice.Hintf("replace it: %s", replacement.line)
	}
	return o.removeRemedy(removal)
}

// removeRemedy returns the advice to remove a member, unless the planner refuses that.
func (o *Observation) removeRemedy(removal proposal) advice.Hint {
	if !o.accepts(removal) {
		return advice.Hint{}
	}
	return advice.Hintf("remove it: %s", removal.line)
}

func newProposal(layout advice.Layout, line advice.Command, g Goal) proposal {
	return proposal{line: line, goal: g, usesSSH: layout != advice.ByHand}
}

// newMemberName stands for the name that the user will give to a new member.
const newMemberName = "NEW"

// newMemberURLs stands for the peer URLs that the user will give to a new member.
func (o *Observation) newMemberURLs() []string {
	isRemote := func(m *Member) bool { return !onlyLoopback(m.PeerURLs) }
	if o.Layout() == advice.ByHand && !o.has(isRemote) {
		return []string{"https://localhost:1"}
	}
	return []string{"https://new.invalid:1"}
}

// proposeAdd proposes a voter on a new host.
func (o *Observation) proposeAdd() proposal {
	layout := o.Layout()
	return newProposal(layout, layout.Add(advice.NewHost), Add(newMemberName, o.newMemberURLs(), true))
}

func proposePromote(m *Member) proposal {
	return proposal{line: advice.Promote(m.Label()), goal: Promote(m.ID.String())}
}

func proposeMoveLeader(m *Member) proposal {
	return proposal{line: advice.MoveLeader(m.Label()), goal: MoveLeader(m.ID.String())}
}

// proposeRemove proposes to remove a member whose host may still run.
func (o *Observation) proposeRemove(m *Member) proposal {
	return proposal{line: o.layoutOf(m).Remove(m.Label()), goal: Remove(m.ID.String())}
}

// proposeRemoveLost proposes to remove a member whose host is lost.
func (o *Observation) proposeRemoveLost(m *Member) proposal {
	return proposal{line: o.layoutOf(m).RemoveLost(m.Label()), goal: Remove(m.ID.String())}
}

// proposeReplaceLost proposes a new host in place of a lost one.
func (o *Observation) proposeReplaceLost(m *Member) proposal {
	layout := o.layoutOf(m)
	return newProposal(layout, layout.ReplaceLost(m.Label()), Replace(m.ID.String(), newMemberName, o.newMemberURLs()))
}

// proposeRebuild proposes to give a member fresh data under its name. Without peerURLs, the member keeps its own.
func (o *Observation) proposeRebuild(m *Member, peerURLs []string) proposal {
	layout := o.layoutOf(m)
	return newProposal(layout, layout.Rebuild(m.Label(), peerURLs), Replace(m.Label(), m.Label(), peerURLs))
}
