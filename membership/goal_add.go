package membership

import (
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Add returns the goal of adding a member with the given name and peer URLs. The member is added as a learner, and its
// etcd must be started separately. If promote is set, the goal is reached once the member has started, caught up and
// become a voter.
//
// The goal fails with a usage error if the cluster already has a voter with this name and these URLs, and that voter does
// not answer when the cluster is first observed. If that voter has lost its data, use [Replace] instead.
func Add(name string, peerURLs []string, promote bool) Goal {
	return goal{addition{name: name, peerURLs: peerURLs, promote: promote}}
}

type addition struct {
	name     string
	peerURLs []string
	promote  bool
	resolved bool
}

func (a addition) resolve(o *Observation) (decider, error) {
	if a.resolved {
		return a, nil
	}
	a.resolved = true

	if err := checkNew(a.name, a.peerURLs); err != nil {
		return nil, err
	}

	m := o.withPeerURLs(a.peerURLs)
	isSilentVoter := m != nil && !m.Learner && m.Status == nil
	if !isSilentVoter || m.Name != a.name || !o.HasQuorum {
		return a, nil
	}

	hint := advice.Prose("start its etcd")
	if lost := o.replaceOrRemove(o.proposeRebuild(m, a.peerURLs), o.proposeRemove(m)); !lost.IsZero() {
		hint = advice.Hintf("%s; if its data is lost, %s", hint, lost)
	}
	return nil, fail.WithHint(fail.Usagef("member %s is already a voter, but is not responding", a.name), "%s", hint)
}

func (a addition) next(o *Observation) (Step, bool, error) {
	m := o.withPeerURLs(a.peerURLs)
	if m == nil {
		return addStep(a.name, a.peerURLs), true, a.check(o)
	}

	if m.Name != "" && m.Name != a.name {
		return Step{}, false, o.checkFree(a.peerURLs, nil)
	}
	if m.Name == "" { // an earlier command may have added the member under another name
		if err := a.checkName(o); err != nil {
			return Step{}, false, err
		}
	}
	if !a.promote || !m.Learner {
		return Step{}, false, nil
	}

	return o.promotionStep(m, a.name), true, nil
}

// check returns an error if the name or the peer URLs are in use. etcd would accept a duplicate name, but the name
// would be ambiguous.
func (a addition) check(o *Observation) error {
	if err := a.checkName(o); err != nil {
		return err
	}
	return o.checkJoin(a.peerURLs)
}

func (a addition) checkName(o *Observation) error {
	m := o.find(func(m *Member) bool { return m.Name == a.name })
	if m == nil {
		return nil
	}

	err := fail.Usagef("member %s already exists with different peer URLs", a.name)
	hint := advice.Prose("give the new member another name")
	update := proposal{line: advice.Update(a.name, a.peerURLs...), goal: Update(a.name, a.peerURLs)}

	if o.isDead(m) {
		hint = o.replaceOrRemove(o.proposeRebuild(m, a.peerURLs), o.proposeRemove(m)).Or(hint)
	} else if o.accepts(update) {
		hint = advice.Hintf("to change that member's peer URLs: %s; otherwise %s", update.line, hint)
	}
	return fail.WithHint(err, "%s", hint)
}

// giveUp returns the step that removes the new member if it never started. etcd would otherwise refuse further
// learners. A member that has started stays.
func (a addition) giveUp(o *Observation) (Step, bool) {
	m := o.withPeerURLs(a.peerURLs)
	if m == nil || !m.Learner || m.Started() {
		return Step{}, false
	}

	s := o.step(quorum.Remove, m)
	s.Name = a.name
	return s, true
}
