package membership

import (
	"cmp"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Reach returns the goal that the cluster has exactly the members of the target. Its plans keep the highest fault tolerance on
// the way: they first remove dead members, then add missing ones, one at a time, and remove healthy
// members last.
//
// A member matches the entry with its peer URLs, or else the entry with its name. Members of the target that are down are
// left as they are: somebody has to repair their hosts. Until then, no healthy member is added or removed.
func Reach(t Target) Goal { return goal{reach{t}} }

type reach struct{ target Target }

func (r reach) settle(*Observation) (decider, error) { return r, r.target.check() }

// next returns the first possible step, in the order of their priority.
func (r reach) next(o *Observation) (Step, bool, error) {
	v := r.match(o)
	if err := v.checkNames(); err != nil {
		return Step{}, false, err
	}
	for _, kind := range []func() (Step, bool, error){
		v.removeDead, v.updateLost, v.removeLearner, v.bringLearner, v.addVoter, v.update, v.removeVoter, v.addLearner,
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

// match combines an observation with the target.
type match struct {
	*Observation
	target Target
	wanted map[quorum.ID]*TargetMember // entry of the target for each member; none if the member has to go
}

func (r reach) match(o *Observation) *match {
	v := &match{o, r.target, make(map[quorum.ID]*TargetMember)}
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
	m := v.find(func(m *Member) bool { return v.misnamed(m) && !v.dead(m) })
	if m == nil {
		return nil
	}
	return fail.WithHint(fail.Usagef("the target file renames member %s to %s", m.Name, v.wanted[m.ID].Name),
		"a running member cannot be renamed. To keep the member, use its current name in the target file. "+
			"To replace it with a new member, either give %s different peer URLs, or stop etcd on %s", v.wanted[m.ID].Name, m.Name)
}

// misnamed reports whether the target has another name for these peer URLs. It then means a new member
// on the same host.
func (v *match) misnamed(m *Member) bool {
	t := v.wanted[m.ID]
	return t != nil && m.Name != "" && m.Name != t.Name
}

// goes reports whether the member has to be removed, even if it is added again afterwards. This is necessary to make a learner
// of a voter, to change a name, and to change the peer URLs of a member that does not run.
func (v *match) goes(m *Member) bool {
	t := v.wanted[m.ID]
	switch {
	case t == nil, t.Learner && !m.Learner, v.misnamed(m):
		return true
	case sameURLs(m.PeerURLs, t.PeerURLs):
		return false
	}
	return !v.able(m.ID) || v.comesAgain(m, t)
}

// comesAgain reports whether it is better to remove and add a member than to update its peer URLs. That is so if a wrong URL
// would cost quorum, or if a bug of etcd would make the learner a voter.
func (v *match) comesAgain(m *Member, t *TargetMember) bool {
	if !risky(v.Observation, v.updated(m, t)) {
		return false
	}
	o := v.Observation
	for o.member(m.ID) != nil { // at most twice: the leader is moved first
		s := o.removal(o.member(m.ID), v.stays)
		if risky(o, s) {
			return false
		}
		o = o.After(s)
	}
	return !risky(o, newMember(t.Name, t.PeerURLs))
}

// risky reports whether a step is refused because of quorum or a bug. Alarms do not count, since they
// end.
func risky(o *Observation, s Step) bool {
	p := judge(o, s)
	return p.Refusal != nil || p.Hazard != nil
}

func (v *match) updated(m *Member, t *TargetMember) Step {
	s := v.step(quorum.Update, m)
	s.PeerURLs = t.PeerURLs
	return s
}

func (v *match) stays(m *Member) bool { return v.wanted[m.ID] != nil && !v.wanted[m.ID].Learner }

// removeDead removes members that are not healthy and have to go.
func (v *match) removeDead() (Step, bool, error) {
	m := v.find(func(m *Member) bool { return !v.able(m.ID) && v.goes(m) })
	return v.takeOut(m)
}

func (v *match) takeOut(m *Member) (Step, bool, error) {
	if m == nil {
		return Step{}, false, nil
	}
	return v.removal(m, v.stays), true, nil
}

// removeLearner makes room for a new voter, since etcd allows one learner: it removes a learner that has to go, or
// one that stays if voters are missing.
func (v *match) removeLearner() (Step, bool, error) {
	return v.takeOut(v.find(func(m *Member) bool {
		return m.Learner && (v.goes(m) || v.wanted[m.ID].Learner && v.missing(false) != nil)
	}))
}

// bringLearner promotes a learner that has to vote. If it has to stay a learner, bringLearner waits until
// it has started.
func (v *match) bringLearner() (Step, bool, error) {
	waits := func(m *Member) bool { return m.Learner && (!v.wanted[m.ID].Learner || !m.Started()) }
	m := v.find(func(m *Member) bool { return waits(m) && v.able(m.ID) })
	if m == nil {
		m = v.find(waits)
	}
	if m == nil {
		return Step{}, false, nil
	}
	if t := v.wanted[m.ID]; !sameURLs(m.PeerURLs, t.PeerURLs) {
		return v.updated(m, t), true, v.checkFree(t.PeerURLs, m)
	}
	return v.bring(m, v.wanted[m.ID].Name), true, nil
}

func (v *match) addVoter() (Step, bool, error) { return v.add(false) }

func (v *match) addLearner() (Step, bool, error) { return v.add(true) }

func (v *match) add(learner bool) (Step, bool, error) {
	t := v.missing(learner)
	if t == nil {
		return Step{}, false, nil
	}
	return newMember(t.Name, t.PeerURLs), true, v.checkJoin(t.PeerURLs)
}

// missing returns the entry of the target to add next, in the zone with the fewest voters. It returns nil if none
// is missing.
func (v *match) missing(learner bool) *TargetMember {
	var found []*TargetMember
	for i := range v.target.Members {
		if t := &v.target.Members[i]; t.Learner == learner && v.memberFor(t) == nil {
			found = append(found, t)
		}
	}
	if len(found) == 0 {
		return nil
	}
	in := v.votersIn()
	return slices.MinFunc(found, func(a, b *TargetMember) int { return cmp.Compare(in[a.Zone], in[b.Zone]) })
}

// votersIn counts the voters of each zone.
func (v *match) votersIn() map[string]int {
	in := make(map[string]int)
	for _, m := range v.which(func(m *Member) bool { return !m.Learner }) {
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

// updateLost gives a member that the others cannot find the address of the target. No other can join before: a member that
// was restored without peer URLs is known as http://localhost:2380, and one that has moved by its old address.
func (v *match) updateLost() (Step, bool, error) {
	return v.updateWhere(func(m *Member) bool {
		return m.movedTo != "" || onlyLoopback(m.PeerURLs) && !onlyLoopback(v.wanted[m.ID].PeerURLs)
	})
}

// update gives a member that runs its new peer URLs.
func (v *match) update() (Step, bool, error) { return v.updateWhere(anyone) }

func (v *match) updateWhere(is func(*Member) bool) (Step, bool, error) {
	m := v.find(func(m *Member) bool { return !v.goes(m) && !sameURLs(m.PeerURLs, v.wanted[m.ID].PeerURLs) && is(m) })
	if m == nil {
		return Step{}, false, nil
	}
	t := v.wanted[m.ID]
	return v.updated(m, t), true, v.checkFree(t.PeerURLs, m)
}

// removeVoter removes healthy members that have to go: first from the zone with the most voters, and
// the leader last.
func (v *match) removeVoter() (Step, bool, error) {
	in := v.votersIn()
	going := v.which(v.goes)
	if len(going) == 0 {
		return Step{}, false, nil
	}
	return v.takeOut(slices.MinFunc(going, func(a, b *Member) int {
		return cmp.Or(first(a.ID != v.Leader, b.ID != v.Leader), cmp.Compare(in[v.zone(b)], in[v.zone(a)]))
	}))
}
