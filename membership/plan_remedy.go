package membership

import (
	"errors"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// withRemedy adds a hint to a refusal: the commands that make the step safe.
func withRemedy(err error, p Planned) error {
	if remedy := p.Remedy(); !remedy.IsZero() {
		return fail.WithHint(err, "%s", remedy)
	}
	return err
}

const listAlarms advice.Command = "etcdha alarm list"

var clearAlarmHint = advice.Hintf("clear the alarm first. To see it, run %s", listAlarms)

// Remedy returns advice on how to make a refused step safe, or an empty hint if no remedy is known.
func (p Planned) Remedy() advice.Hint {
	switch {
	case p.risksQuorum():
		if remedy := p.quorumRemedy(); !remedy.IsZero() {
			return advice.Hintf("first: %s", remedy)
		}
	case p.Refusal != nil:
		return installer.Commands{}.NoQuorum()
	case p.Hazard != nil:
		return p.Hazard.Remedy
	case p.NoLock != nil:
		return clearAlarmHint
	}
	return advice.Hint{}
}

// risksQuorum reports whether the step is refused to protect a quorum that the cluster still has.
func (p Planned) risksQuorum() bool { return p.Refusal != nil && p.Refusal.Reason != quorum.NoQuorum }

// quorumRemedy returns what has to happen before the planner accepts the goal of a step that would put quorum at risk.
//
// The user follows the advice on the cluster as it is, and not as it would be after the earlier steps of the plan. So each piece of
// advice is tried there, and the goal is planned again on its result.
func (p Planned) quorumRemedy() advice.Hint {
	var pieces []advice.Hint

	// Each member needs at most one piece of advice. One more piece may add a member.
	for range len(p.seen.Members) + 1 {
		piece, after := p.nextRemedy()
		pieces = append(pieces, piece)
		if after == nil || p.goal == nil {
			break
		}

		plan, _ := after.plan(p.goal) // an invalid goal has no plan, and the command says why
		var isRefused bool
		p, isRefused = firstRefused(plan)
		if !isRefused {
			break
		}
	}

	return advice.Join("; then ", pieces...)
}

// nextRemedy returns the first piece of advice for a refused step, and the expected cluster after it. The cluster is nil if no
// further advice can follow.
func (p Planned) nextRemedy() (advice.Hint, *Observation) {
	if p.Refusal == nil {
		return p.Remedy(), nil
	}
	if len(p.Refusal.Remedy) == 0 {
		return advice.Hint{}, nil
	}

	o := p.seen
	s := p.Refusal.Remedy[0]
	m := o.member(s.ID)
	switch {
	case s.Kind == quorum.AddLearner:
		return o.follow("add a voter: ", o.proposeAdd())
	case m == nil:
		return advice.Hint{}, nil
	case s.Kind == quorum.Heal:
		return advice.Hintf("let %s run and catch up", text.Quote(m.Label())), o.After(o.step(quorum.Heal, m))
	case s.Kind == quorum.Promote:
		return o.follow("", proposePromote(m))
	case s.Kind == quorum.MoveLeader:
		return o.follow("", proposeMoveLeader(m))
	case m.Learner, o.isCorrupt(m):
		return o.follow("", o.proposeRemove(m))
	}
	return p.unhealthyVoterRemedy(m)
}

// follow returns the line of a proposal after some words, and the expected cluster. If the planner refuses the proposal for a reason
// other than quorum, it returns the remedy for that reason instead.
func (o *Observation) follow(words string, p proposal) (advice.Hint, *Observation) {
	after, err := o.try(p)
	if err == nil {
		return advice.Hintf("%s%s", words, p.line), after
	}

	if refused, ok := errors.AsType[*refusedError](err); ok && refused.step.Refusal == nil {
		return refused.step.Remedy(), nil
	}
	return fail.Hint(err), nil
}

// unhealthyVoterRemedy returns the advice for an unhealthy voter that blocks a step, and the expected cluster after it.
//
// It first suggests starting the voter, which may only be rebooting and would lose its data in a removal. It never
// suggests replacing a voter that answers, because the replace command would just wait for that voter.
func (p Planned) unhealthyVoterRemedy(m *Member) (advice.Hint, *Observation) {
	o := p.seen
	voter, _ := o.State().Member(m.ID)
	isKept := keeps(p.goal, voter)
	healed := o.After(o.step(quorum.Heal, m))

	back := advice.Hintf("start %s", text.Quote(m.Label()))
	if m.Status != nil {
		back = advice.Hintf("let %s catch up", text.Quote(m.Label()))
	}

	rebuild := o.proposeRebuild(m, nil)
	switch {
	case isKept && m.Status != nil:
		return back, healed
	case isKept && o.accepts(rebuild):
		return advice.Hintf("%s, or replace it: %s", back, rebuild.line), healed
	}

	removal := o.proposeRemoveLost(m)
	removed, err := o.try(removal)
	if err != nil {
		return back, healed
	}
	return advice.Hintf("%s; if it is gone for good: %s", back, removal.line), removed
}

// warnings returns the drawbacks of a safe step. It warns of an even number of voters only for the last step, because
// plans routinely pass through even numbers.
func warnings(p Planned, last bool) []advice.Hint {
	var out []advice.Hint
	if cost := p.After.EvenCost(); last && cost != "" && p.After.Voters != p.Before.Voters {
		out = append(out, advice.Prose(cost))
	}

	if p.Step.Kind == quorum.Update {
		warning := "the new peer URLs have not been tested"
		if p.restart && !last {
			warning += ", and the next step cannot run until the member has restarted"
		}
		out = append(out, advice.Hintf("%s: %s", warning, restartCommand(p.Step.Name, p.Step.PeerURLs)))
	}

	return out
}
