package membership

import (
	"errors"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// withRemedy adds a hint to a refusal: the commands that make the step safe.
func withRemedy(err error, p Planned) error {
	if remedy := p.Remedy(); remedy != "" {
		return fail.WithHint(err, "%s", remedy)
	}
	return err
}

const clearAlarmHint = "clear the alarm first. To see it, run etcdha alarm list"

// Remedy returns advice on how to make a refused step safe, or "" if no remedy is known.
func (p Planned) Remedy() string {
	switch {
	case p.Refusal != nil && p.Refusal.Reason == quorum.NoQuorum:
		return installer.Commands{}.NoQuorum()
	case p.Refusal != nil:
		return p.quorumRemedy()
	case p.Hazard != nil:
		return p.Hazard.Remedy
	case p.NoLock != nil:
		return clearAlarmHint
	}
	return ""
}

// quorumRemedy returns what has to happen before the planner accepts the goal of a step that would put quorum at risk.
//
// The user follows the advice on the cluster as it is, and not as it would be after the earlier steps of the plan. So each piece of
// advice is tried there, and the goal is planned again on its result.
func (p Planned) quorumRemedy() string {
	var pieces []string

	// Each member needs at most one piece of advice. One more piece may add a member.
	for range len(p.seen.Members) + 1 {
		piece, after := p.nextRemedy()
		if piece != "" {
			pieces = append(pieces, piece)
		}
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

	if len(pieces) == 0 {
		return ""
	}
	return "first: " + strings.Join(pieces, "; then ")
}

// nextRemedy returns the first piece of advice for a refused step, and the expected cluster after it. The cluster is nil if no
// further advice can follow.
func (p Planned) nextRemedy() (string, *Observation) {
	if p.Refusal == nil {
		return p.Remedy(), nil
	}
	if len(p.Refusal.Remedy) == 0 {
		return "", nil
	}

	o := p.seen
	s := p.Refusal.Remedy[0]
	m := o.member(s.ID)
	switch {
	case s.Kind == quorum.AddLearner:
		return o.follow("add a voter: ", o.proposeAdd())
	case m == nil:
		return "", nil
	case s.Kind == quorum.Heal:
		return "let " + text.Quote(m.Label()) + " run and catch up", o.After(o.step(quorum.Heal, m))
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
func (o *Observation) follow(words string, p proposal) (string, *Observation) {
	after, err := o.try(p)
	if err == nil {
		return words + p.line, after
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
func (p Planned) unhealthyVoterRemedy(m *Member) (string, *Observation) {
	o := p.seen
	voter, _ := o.State().Member(m.ID)
	isKept := keeps(p.goal, voter)
	healed := o.After(o.step(quorum.Heal, m))

	back := "start " + text.Quote(m.Label())
	if m.Status != nil {
		back = "let " + text.Quote(m.Label()) + " catch up"
	}

	rebuild := o.proposeRebuild(m, nil)
	switch {
	case isKept && m.Status != nil:
		return back, healed
	case isKept && o.accepts(rebuild):
		return back + ", or replace it: " + rebuild.line, healed
	}

	removal := o.proposeRemoveLost(m)
	removed, err := o.try(removal)
	if err != nil {
		return back, healed
	}
	return back + "; if it is gone for good: " + removal.line, removed
}

// warnings returns the drawbacks of a safe step. It warns of an even number of voters only for the last step, because
// plans routinely pass through even numbers.
func warnings(p Planned, last bool) []string {
	var out []string
	if cost := p.After.EvenCost(); last && cost != "" && p.After.Voters != p.Before.Voters {
		out = append(out, cost)
	}

	if p.Step.Kind == quorum.Update {
		warning := "the new peer URLs have not been tested"
		if p.restart && !last {
			warning += ", and the next step cannot run until the member has restarted"
		}
		out = append(out, warning+": "+restartCommand(p.Step.Name, p.Step.PeerURLs))
	}

	return out
}
