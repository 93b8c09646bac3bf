package membership

import (
	"cmp"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Reach returns the goal of giving the cluster exactly the target's members. Its plans keep the fault tolerance as high
// as possible: they first remove dead members, then add missing members one at a time, and remove healthy members last.
//
// A member is matched to a target entry by its peer URLs, or else by its name. Target members that are down are left
// alone, because the operator has to repair their hosts. Until they are back, no healthy member is added or removed.
func Reach(t Target) Goal { return goal{reach{t}} }

type reach struct{ target Target }

func (r reach) resolve(*Observation) (decider, error) { return r, r.target.check() }

// next returns the applicable step with the highest priority.
func (r reach) next(o *Observation) (Step, bool, error) {
	v := r.match(o)
	if err := v.checkNames(); err != nil {
		return Step{}, false, err
	}

	for _, kind := range []func() (Step, bool, error){
		v.removeDead, v.updateUnreachable, v.removeLearner, v.advanceLearner, v.addVoter, v.update, v.removeVoter, v.addLearner,
	} {
		if s, found, err := kind(); found || err != nil {
			return s, found, err
		}
	}

	return Step{}, false, nil
}

// keeps reports whether the target has a member with this name.
func (r reach) keeps(m quorum.Member) bool {
	return slices.ContainsFunc(r.target.Members, func(t TargetMember) bool { return t.Name == m.Name })
}

// match pairs the observed members with the entries of the target.
type match struct {
	*Observation
	target Target
	wanted map[quorum.ID]*TargetMember // target entry of each member; nil if the target omits the member
}

func (r reach) match(o *Observation) *match {
	v := &match{o, r.target, make(map[quorum.ID]*TargetMember)}

	// Pair the observed members with the target's entries: first by equal peer URLs, then by a shared peer URL, then by
	// name.
	for _, is := range []func(*Member, *TargetMember) bool{
		func(m *Member, t *TargetMember) bool { return sameURLs(m.PeerURLs, t.PeerURLs) },
		func(m *Member, t *TargetMember) bool { return shareURL(m.PeerURLs, t.PeerURLs) },
		func(m *Member, t *TargetMember) bool { return m.Name == t.Name },
	} {
		for i := range v.target.Members {
			t := &v.target.Members[i]
			if v.memberFor(t) != nil {
				continue
			}

			if m := o.find(func(m *Member) bool { return v.wanted[m.ID] == nil && is(m, t) }); m != nil {
				v.wanted[m.ID] = t
			}
		}
	}

	return v
}

// memberFor returns the member for an entry of the target, or nil.
func (v *match) memberFor(t *TargetMember) *Member {
	return v.find(func(m *Member) bool { return v.wanted[m.ID] == t })
}

// checkNames returns an error if the target has another name for a running member.
func (v *match) checkNames() error {
	m := v.find(func(m *Member) bool { return v.isMisnamed(m) && !v.isDead(m) })
	if m == nil {
		return nil
	}

	return fail.WithHint(fail.Usagef("the target file renames member %s to %s", m.Name, v.wanted[m.ID].Name),
		"a running member cannot be renamed. To keep the member, use its current name in the target file. "+
			"To replace it with a new member, either give %s different peer URLs, or stop etcd on %s", v.wanted[m.ID].Name, m.Name)
}

// isMisnamed reports whether the target lists m's peer URLs under another name. Such an entry stands for a new member
// on the same host.
func (v *match) isMisnamed(m *Member) bool {
	t := v.wanted[m.ID]
	return t != nil && m.Name != "" && m.Name != t.Name
}

// needsRemoval reports whether m has to be removed, possibly to be added again. Removing and adding is necessary to
// turn a voter into a learner, to rename a member, and to change the peer URLs of an unhealthy member.
func (v *match) needsRemoval(m *Member) bool {
	t := v.wanted[m.ID]
	switch {
	case t == nil, t.Learner && !m.Learner, v.isMisnamed(m):
		return true
	case sameURLs(m.PeerURLs, t.PeerURLs):
		return false
	}
	return !v.isHealthy(m.ID) || v.prefersReAdd(m, t)
}

// prefersReAdd reports whether removing m and adding it again is safer than updating its peer URLs. An update is risky
// if a wrong URL would cost quorum, or if an etcd bug would turn the learner into a voter.
func (v *match) prefersReAdd(m *Member, t *TargetMember) bool {
	if !isRisky(v.Observation, v.updateStep(m, t)) {
		return false
	}

	o := v.Observation
	// Simulate the removal. It takes two steps if the leadership has to move first.
	for o.member(m.ID) != nil {
		s := o.removalStep(o.member(m.ID), v.stays)
		if isRisky(o, s) {
			return false
		}
		o = o.After(s)
	}

	return !isRisky(o, addStep(t.Name, t.PeerURLs))
}

// isRisky reports whether a step is refused because of quorum or a [Hazard]. It ignores an alarm that prevents locking,
// because alarms are temporary.
func isRisky(o *Observation, s Step) bool {
	p := evaluateStep(o, s)
	return p.Refusal != nil || p.Hazard != nil
}

func (v *match) updateStep(m *Member, t *TargetMember) Step {
	s := v.step(quorum.Update, m)
	s.PeerURLs = t.PeerURLs
	return s
}

func (v *match) stays(m *Member) bool { return v.wanted[m.ID] != nil && !v.wanted[m.ID].Learner }

// removeDead returns the next step to remove an unhealthy member that needs removal.
func (v *match) removeDead() (Step, bool, error) {
	m := v.find(func(m *Member) bool { return !v.isHealthy(m.ID) && v.needsRemoval(m) })
	return v.remove(m)
}

func (v *match) remove(m *Member) (Step, bool, error) {
	if m == nil {
		return Step{}, false, nil
	}
	return v.removalStep(m, v.stays), true, nil
}

// removeLearner returns the step that removes an unwanted learner. While voters are missing, it also removes a wanted
// learner: each new voter joins as a learner, and etcd allows only one learner.
func (v *match) removeLearner() (Step, bool, error) {
	return v.remove(v.find(func(m *Member) bool {
		if !m.Learner {
			return false
		}
		return v.needsRemoval(m) || v.wanted[m.ID].Learner && v.nextMissing(false) != nil
	}))
}

// advanceLearner returns the next step for a learner. If the desired membership lists the learner as a voter, the step
// leads toward its promotion. If the learner is meant to stay a learner, the step only waits for its etcd to start.
func (v *match) advanceLearner() (Step, bool, error) {
	waits := func(m *Member) bool { return m.Learner && (!v.wanted[m.ID].Learner || !m.Started()) }
	m := v.find(func(m *Member) bool { return waits(m) && v.isHealthy(m.ID) })
	if m == nil {
		m = v.find(waits)
	}
	if m == nil {
		return Step{}, false, nil
	}

	if t := v.wanted[m.ID]; !sameURLs(m.PeerURLs, t.PeerURLs) {
		return v.updateStep(m, t), true, v.checkFree(t.PeerURLs, m)
	}
	return v.promotionStep(m, v.wanted[m.ID].Name), true, nil
}

func (v *match) addVoter() (Step, bool, error) { return v.add(false) }

func (v *match) addLearner() (Step, bool, error) { return v.add(true) }

func (v *match) add(learner bool) (Step, bool, error) {
	t := v.nextMissing(learner)
	if t == nil {
		return Step{}, false, nil
	}
	return addStep(t.Name, t.PeerURLs), true, v.checkJoin(t.PeerURLs)
}

// nextMissing returns the target entry to add next, or nil if no entry is missing. It prefers the zone with the fewest voters.
func (v *match) nextMissing(learner bool) *TargetMember {
	var found []*TargetMember
	for i := range v.target.Members {
		if t := &v.target.Members[i]; t.Learner == learner && v.memberFor(t) == nil {
			found = append(found, t)
		}
	}
	if len(found) == 0 {
		return nil
	}

	in := v.votersByZone()
	return slices.MinFunc(found, func(a, b *TargetMember) int { return cmp.Compare(in[a.Zone], in[b.Zone]) })
}

// votersByZone counts the voters of each zone.
func (v *match) votersByZone() map[string]int {
	in := make(map[string]int)
	for _, m := range v.filter(func(m *Member) bool { return !m.Learner }) {
		in[v.zone(m)]++
	}
	return in
}

func (v *match) zone(m *Member) string {
	if t := v.wanted[m.ID]; t != nil && t.Zone != "" {
		return t.Zone
	}
	return m.Zone
}

// updateUnreachable returns the step that corrects peer URLs that other members cannot reach. No member can join until
// these URLs are corrected. A member that has moved is still listed at its old address. A member that was restored
// without peer URLs is listed at http://localhost:2380.
func (v *match) updateUnreachable() (Step, bool, error) {
	return v.updateWhere(func(m *Member) bool {
		return m.movedTo != "" || onlyLoopback(m.PeerURLs) && !onlyLoopback(v.wanted[m.ID].PeerURLs)
	})
}

// update returns the step that gives a running member its new peer URLs.
func (v *match) update() (Step, bool, error) { return v.updateWhere(anyMember) }

func (v *match) updateWhere(is func(*Member) bool) (Step, bool, error) {
	m := v.find(func(m *Member) bool {
		return !v.needsRemoval(m) && !sameURLs(m.PeerURLs, v.wanted[m.ID].PeerURLs) && is(m)
	})
	if m == nil {
		return Step{}, false, nil
	}

	t := v.wanted[m.ID]
	return v.updateStep(m, t), true, v.checkFree(t.PeerURLs, m)
}

// removeVoter returns the next step to remove a healthy member that needs removal. It starts with the zone that has the
// most voters, and removes the leader last.
func (v *match) removeVoter() (Step, bool, error) {
	in := v.votersByZone()
	departing := v.filter(v.needsRemoval)
	if len(departing) == 0 {
		return Step{}, false, nil
	}

	return v.remove(slices.MinFunc(departing, func(a, b *Member) int {
		return cmp.Or(trueFirst(a.ID != v.Leader, b.ID != v.Leader), cmp.Compare(in[v.zone(b)], in[v.zone(a)]))
	}))
}
