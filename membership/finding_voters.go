package membership

import (
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/quorum"
)

// This file has the advice about the number and the places of the voters.

// toleranceRemedy returns advice on how to make the cluster tolerate one more failure.
func (o *Observation) toleranceRemedy(count quorum.Count) string {
	switch m := o.find(func(m *Member) bool { return !m.Learner && o.Health(m) == Down }); {
	case m != nil:
		return o.downRemedy(m)
	case count.Able < count.Voters:
		return o.logAdvice()
	}
	return o.AddVoterRemedy()
}

// AddVoterRemedy returns advice on how to get one more voter. A learner comes first, because etcd refuses a second one.
func (o *Observation) AddVoterRemedy() string {
	const purpose = "to add a voter"

	learner := o.find(func(m *Member) bool { return m.Learner })
	if learner == nil {
		return o.advise(purpose, o.proposeAdd())
	}

	promotion := proposePromote(learner)
	if !o.isHealthy(learner.ID) && o.After(o.step(quorum.Heal, learner)).accepts(promotion) {
		return "when the learner has caught up: " + promotion.line
	}
	return o.advise(purpose, promotion)
}

// EvenVotersRemedy returns advice on how to reach an odd number of voters. It returns "" if a voter is unhealthy,
// because that voter has its own finding.
func (o *Observation) EvenVotersRemedy() string {
	if count := o.Reported().Count(); count.Able < count.Voters {
		return ""
	}

	remedy := o.AddVoterRemedy()
	if o.acceptsForEachVoter(Remove) {
		remedy += "\nor remove a voter: " + o.Layout().Remove(advice.AnyMember)
	}
	return strings.TrimSpace(remedy)
}

// spreadRemedy returns advice on how to survive the failure of a zone.
func (o *Observation) spreadRemedy() string {
	const remedy = "spread the voters over three zones or more"

	move := func(member string) Goal { return Replace(member, newMemberName, o.newMemberURLs()) }
	if !o.acceptsForEachVoter(move) {
		return remedy
	}
	return remedy + ": " + o.Layout().Replace(advice.AnyMember)
}

// acceptsForEachVoter reports whether the planner accepts a line in which the user chooses the voter.
func (o *Observation) acceptsForEachVoter(goalFor func(member string) Goal) bool {
	return !o.has(func(m *Member) bool {
		return !m.Learner && !o.accepts(newProposal(o.Layout(), "", goalFor(m.ID.String())))
	})
}
