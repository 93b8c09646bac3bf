package membership

import (
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Replace returns the goal that the new member votes and the old one is removed. If the old member is not healthy, it is
// removed first, because it only reduces the fault tolerance. So is a learner, because it has no vote, and etcd allows only
// one. A healthy voter is removed last.
//
// The new member is identified by its peer URLs. Without peerURLs, it gets those of the old member, and runs on the same
// host. old is a name, or an id in hex. If a member has this name and other peer URLs, it is the old one. If it has the
// same peer URLs, it is the old one only if it is dead, or, given by its id, if it is not healthy. A member with the name and
// the URLs of the new one that is only behind is the new one, and Replace waits for it.
//
// Without peerURLs, the same call cannot continue after the old member was removed. Its error
// contains the call that can.
func Replace(old, new string, peerURLs []string) Goal {
	return goal{replacement{old: old, name: new, peerURLs: peerURLs}}
}

type replacement struct {
	old      string
	name     string
	peerURLs []string
	oldID    quorum.ID // 0 if it was removed
	settled  bool
}

func (r replacement) settle(o *Observation) (decider, error) {
	if r.settled {
		return r, nil
	}
	r.settled = true
	old, err := r.namedOld(o)
	if err != nil {
		return nil, err
	}
	if old == nil {
		return r.goOn(o)
	}
	if len(r.peerURLs) == 0 {
		r.peerURLs = old.PeerURLs
	}
	if err := checkNew(r.name, r.peerURLs); err != nil {
		return nil, err
	}
	inPlace := sameURLs(old.PeerURLs, r.peerURLs)
	switch {
	case !inPlace || !old.Learner && r.isOld(o, old):
		r.oldID = old.ID
	case old.Learner || old.Name == r.name: // it is the new one
	default:
		return nil, fail.WithHint(fail.Usagef("member %s is still running at the new member's peer URLs", old.Label()),
			"use different --peer-urls for the new member, or stop the old member first")
	}
	return r, nil
}

// isOld reports whether a voter with the name and the URLs of both members is the old one. By its id, it is the old one if it
// is not healthy. By its name, it is the old one only if it is dead: a member that answers and is behind may be
// the new one, promoted a moment ago.
func (r replacement) isOld(o *Observation, m *Member) bool {
	if m.Name != r.old || m.Name != r.name {
		return !o.able(m.ID)
	}
	return o.dead(m)
}

// keeps reports whether a member is not the old one. One that never started has no name, with which it could be replaced.
func (r replacement) keeps(m quorum.Member) bool { return m.Name != "" && m.ID != r.oldID }

// notes returns a note if the old member does not exist, so that only a new one is added.
func (r replacement) notes(o *Observation) []string {
	if r.settled || o.withPeerURLs(r.peerURLs) != nil {
		return nil
	}
	return o.absent(r.old)
}

// namedOld returns the member that old identifies, or nil. If two members have that name, it is the one with other
// peer URLs.
func (r replacement) namedOld(o *Observation) (*Member, error) {
	other := func(m *Member) bool { return m.Name == r.old && !sameURLs(m.PeerURLs, r.peerURLs) }
	if len(r.peerURLs) > 0 && o.count(other) == 1 {
		return o.find(other), nil
	}
	m, err := o.named(r.old)
	if err != nil && o.count(func(m *Member) bool { return m.Name == r.old }) == 0 {
		return nil, nil
	}
	return m, err
}

// goOn handles an old member that was removed already. Without peer URLs, the new member is found by its name. A
// member that has not started has no name, so that it cannot be identified.
func (r replacement) goOn(o *Observation) (decider, error) {
	if len(r.peerURLs) > 0 {
		return r, checkNew(r.name, r.peerURLs)
	}
	called := func(m *Member) bool { return m.Name == r.name }
	if o.count(called) == 1 {
		r.peerURLs = o.find(called).PeerURLs
		return r, nil
	}
	urls, where := []string{advice.AnyURL}, fmt.Sprintf(", where URL is the old peer URL of %s, as shown in the plan", r.old)
	if m := o.find(func(m *Member) bool { return m.Learner && !m.Started() }); m != nil {
		urls, where = m.PeerURLs, fmt.Sprintf(" (only if member %s is the new %s)", m.Label(), r.name)
	}
	return nil, fail.WithHint(fail.Usagef("no member %q", r.old),
		"the members are %s. If the old member was already removed, continue with: %s%s",
		o.labels(), advice.ByHand.Line(advice.Change{Verb: "replace", Names: []string{r.old, r.name}, PeerURLs: urls}), where)
}

func (r replacement) next(o *Observation) (Step, bool, error) {
	stays := func(m *Member) bool { return m.ID != r.oldID }
	old := o.member(r.oldID)
	if old != nil && (old.Learner || !o.able(old.ID)) {
		return o.removal(old, stays), true, nil
	}
	added := o.find(func(m *Member) bool { return stays(m) && sameURLs(m.PeerURLs, r.peerURLs) })
	switch {
	case added == nil:
		return newMember(r.name, r.peerURLs), true, r.check(o)
	case added.Name != "" && added.Name != r.name:
		return Step{}, false, o.checkFree(r.peerURLs, old)
	case added.Learner:
		return o.bring(added, r.name), true, nil
	case old == nil && o.Leader != 0 && !o.able(added.ID) && !o.dead(added):
		return o.step(quorum.Heal, added), true, nil
	case old != nil:
		return o.removal(old, stays), true, nil
	}
	return Step{}, false, nil
}

// check refuses a name that is in use. etcd would take two members with the same name in its initial cluster for
// one member with two URLs.
func (r replacement) check(o *Observation) error {
	if m := o.find(func(m *Member) bool { return m.Name == r.name }); m != nil {
		return fail.WithHint(fail.Usagef("member %s already exists at %s", m.Name, strings.Join(m.PeerURLs, ",")),
			"give the new member another name, or stop the old member first")
	}
	return o.checkJoin(r.peerURLs)
}
