package membership

import (
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/quorum"
)

// This file has the advice about the number and the places of the voters.

// toleranceRemedy returns advice on how to make the cluster tolerate one more failure.
func (o *Observation) toleranceRemedy(count quorum.Count) advice.Hint {
	switch m := o.find(func(m *Member) bool { return !m.Learner && o.Health(m) == Down }); {
	case m != nil:
		return o.downRemedy(m)
	case count.Able < count.Voters:
		return o.logAdvice()
	}
	return o.AddVoterRemedy()
}

// AddVoterRemedy returns advice on how to get one more voter. A learner comes first, because etcd refuses a second one.
func (o *Observation) AddVoterRemedy() advice.Hint {
	const purpose = "to add a voter"

	learner := o.find(func(m *Member) bool { return m.Learner })
	if learner == nil {
		return o.advise(purpose, o.proposeAdd())
	}

	promotion := proposePromote(learner)
	if !o.isHealthy(learner.ID) && o.After(o.step(quorum.Heal, learner)).accepts(promotion) {
		return advice.Hintf("when the learner has caught up: %s", promotion.line)
	}
	return o.advise(purpose, promotion)
}

// EvenVotersRemedy returns advice on how to reach an odd number of voters. It is empty if a voter is unhealthy,
// because that voter has its own finding.
func (o *Observation) EvenVotersRemedy() advice.Hint {
	if count := o.Reported().Count(); count.Able < count.Voters {
		return advice.Hint{}
	}

	remedy := o.AddVoterRemedy()
	if o.acceptsForEachVoter(Remove) {
		return advice.Lines(remedy, advice.Hintf("or remove a voter: %s", o.Layout().Remove(advice.AnyMember)))
	}
	return remedy
}

// spreadRemedy returns advice on how to survive the failure of a zone.
func (o *Observation) spreadRemedy() advice.Hint {
	const remedy = "spread the voters over three zones or more"

	move := func(member string) Goal { return Replace(member, newMemberName, o.newMemberURLs()) }
	if !o.acceptsForEachVoter(move) {
		return advice.Prose(remedy)
	}
	return advice.Hintf("%s: %s", remedy, o.Layout().Replace(advice.AnyMember))
}

// acceptsForEachVoter reports whether the planner accepts a line in which the user chooses the voter.
func (o *Observation) acceptsForEachVoter(goalFor func(member string) Goal) bool {
	return !o.has(func(m *Member) bool {
		return !m.Learner && !o.accepts(newProposal(o.Layout(), "", goalFor(m.ID.String())))
	})
}
