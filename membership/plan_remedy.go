package membership

import (
	"cmp"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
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
	case p.Refusal != nil && len(p.Refusal.Remedy) > 0:
		var words []string
		for _, s := range p.Refusal.Remedy {
			words = append(words, p.describeRemedyStep(s))
		}
		return "first: " + strings.Join(words, "; then ")
	case p.Refusal != nil:
		return ""
	case p.Hazard != nil:
		return p.Hazard.Remedy
	case p.NoLock != nil:
		return clearAlarmHint
	}
	return ""
}

func (p Planned) describeRemedyStep(s quorum.Step) string {
	m, exists := p.Refusal.State.Member(s.ID)
	name := s.ID.String()
	if m.Name != "" {
		name = shellQuote(m.Name)
	}

	mayRecover := !m.Learner && !m.Corrupt && !m.Able()
	switch {
	case s.Kind == quorum.AddLearner:
		return "add another member"
	case s.Kind == quorum.Heal && exists:
		return "let " + name + " run and catch up"
	case s.Kind == quorum.Heal:
		return "let it run and catch up"
	case !exists:
		return string(s.Kind) + " it"
	case s.Kind == quorum.Remove && mayRecover:
		return p.unhealthyVoterRemedy(m, name)
	case s.Kind == quorum.Remove:
		return p.layoutOf(m).Remove(cmp.Or(m.Name, name))
	}
	return advice.ByHand.Line(advice.Change{Verb: string(s.Kind), Names: []string{cmp.Or(m.Name, name)}})
}

// layoutOf returns how m is deployed, which determines the commands to suggest for m. For a member that never started, it
// returns [advice.ByHand]. Those commands do not use ssh, which matters because the member's host may not exist.
func (p Planned) layoutOf(m quorum.Member) advice.Layout {
	if p.layout == nil || m.Name == "" {
		return advice.ByHand
	}
	return p.layout(m.Name)
}

// unhealthyVoterRemedy returns the advice for an unhealthy voter that blocks a step.
//
// It first suggests starting the voter, which may only be rebooting and would lose its data in a removal. It never
// suggests replacing a voter that answers, because the replace command would just wait for that voter.
func (p Planned) unhealthyVoterRemedy(m quorum.Member, name string) string {
	back := "start " + name
	if m.Answers {
		back = "let " + name + " catch up"
	}

	switch kept := p.keeps != nil && p.keeps(m); {
	case kept && m.Answers:
		return back
	case kept:
		return back + ", or replace it: " + p.layoutOf(m).Rebuild(cmp.Or(m.Name, name), nil)
	}
	return back + "; if it is gone for good: " + p.layoutOf(m).RemoveLost(cmp.Or(m.Name, name))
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
