package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Replace returns the goal of replacing the old member with a new voter. For the forms of old, see [Observation.Named].
//
// A healthy old voter is removed last. An unhealthy member is removed first, because it only reduces the fault tolerance.
// A learner is also removed first, because it has no vote and etcd allows only one learner.
//
// The new member is identified by its peer URLs. If peerURLs is empty, the new member runs on the old member's host with
// the same URLs. If such a call is interrupted after the old member was removed, repeating the call fails, because the
// URLs are no longer known. The error then shows the command that resumes the work.
//
// When a call is resumed, the member that matches old may already be the new member. Replace decides as follows:
//
//   - A member whose peer URLs differ from the new URLs is the old member.
//   - A member with the new URLs is the old member only if it is dead, or if it is unhealthy and was given by id.
//   - A member with the new name and URLs that is only behind is the new member, and Replace waits for it.
func Replace(old, new string, peerURLs []string) Goal {
	return goal{replacement{old: old, name: new, peerURLs: peerURLs}}
}

type replacement struct {
	old      string
	name     string
	peerURLs []string
	oldID    quorum.ID // 0 if the old member was already removed
	resolved bool
}

func (r replacement) resolve(o *Observation) (decider, error) {
	if r.resolved {
		return r, nil
	}
	r.resolved = true

	old, err := r.findOld(o)
	if err != nil {
		return nil, err
	}
	if old == nil {
		return r.resume(o)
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
	case old.Learner || old.Name == r.name:
		// The member found under the old name or id is already the new member, so there is nothing to remove.
	default:
		return nil, fail.WithHint(fail.Usagef("member %s is still running at the new member's peer URLs", old.Label()),
			"use different --peer-urls for the new member, or stop the old member first")
	}
	return r, nil
}

// isOld reports whether m is the member to be replaced. m is a voter that has the new member's peer URLs, so it could be
// either the old or the new member.
//
// Normally, an unhealthy m is the old member. If the caller gave the same name for both members, m counts as the old
// member only if it does not answer or is corrupt. An m that answers but is behind may be the new member, promoted a
// moment ago.
func (r replacement) isOld(o *Observation, m *Member) bool {
	isGivenByID := m.Name != r.old && !m.hasAddress(r.old)
	if isGivenByID || m.Name != r.name {
		return !o.isHealthy(m.ID)
	}
	return o.isDead(m)
}

// keeps reports whether m is meant to stay in the cluster. If such a member is down, the user is advised to replace it by
// name instead of removing it. keeps returns false for the member being replaced, and for a member that never started and
// so has no name.
func (r replacement) keeps(m quorum.Member) bool { return m.Name != "" && m.ID != r.oldID }

// notes returns a note if the old member does not exist. In that case, the goal only adds the new member.
func (r replacement) notes(o *Observation) []string {
	if r.resolved || o.withPeerURLs(r.peerURLs) != nil {
		return nil
	}
	return o.absenceNotes(r.old)
}

// findOld returns the member that r.old identifies, or nil. If two members have that name or address, it returns the member that
// does not have the new peer URLs.
func (r replacement) findOld(o *Observation) (*Member, error) {
	others := slices.DeleteFunc(o.matching(r.old), func(m *Member) bool { return sameURLs(m.PeerURLs, r.peerURLs) })
	if len(others) == 1 {
		return others[0], nil
	}

	if len(o.matching(r.old)) == 0 {
		return nil, nil
	}
	return o.Named(r.old)
}

// resume identifies the new member when an interrupted replacement has already removed the old member. If the caller gave
// no peer URLs, resume looks the new member up by name. That lookup fails if the new member has not started, because etcd
// does not know its name yet.
func (r replacement) resume(o *Observation) (decider, error) {
	if len(r.peerURLs) > 0 {
		return r, checkNew(r.name, r.peerURLs)
	}

	called := func(m *Member) bool { return m.Name == r.name }
	if o.count(called) == 1 {
		r.peerURLs = o.find(called).PeerURLs
		return r, nil
	}

	urls := []string{advice.AnyURL}
	where := fmt.Sprintf(", where URL is the old peer URL of %s, as shown in the plan", r.old)
	if m := o.find(func(m *Member) bool { return m.Learner && !m.Started() }); m != nil {
		urls = m.PeerURLs
		where = fmt.Sprintf(" (only if member %s is the new %s)", m.Label(), r.name)
	}

	return nil, fail.WithHint(fail.Usagef("no member %q", r.old),
		"the members are %s. If the old member was already removed, continue with: %s%s",
		o.labels(), advice.ByHand.Line(advice.Change{Verb: "replace", Names: []string{r.old, r.name}, PeerURLs: urls}), where)
}

func (r replacement) next(o *Observation) (Step, bool, error) {
	stays := func(m *Member) bool { return m.ID != r.oldID }
	old := o.member(r.oldID)
	if old != nil && (old.Learner || !o.isHealthy(old.ID)) {
		return o.removalStep(old, stays), true, nil
	}

	isCatchingUp := func(m *Member) bool { return !o.isHealthy(m.ID) && !o.isDead(m) }
	added := o.find(func(m *Member) bool { return stays(m) && sameURLs(m.PeerURLs, r.peerURLs) })
	switch {
	case added == nil:
		return addStep(r.name, r.peerURLs), true, r.check(o)
	case added.Name != "" && added.Name != r.name:
		return Step{}, false, o.checkFree(r.peerURLs, old)
	case added.Learner:
		return o.promotionStep(added, r.name), true, nil
	case old == nil && o.Leader != 0 && isCatchingUp(added):
		return o.step(quorum.Heal, added), true, nil
	case old != nil:
		return o.removalStep(old, stays), true, nil
	}
	return Step{}, false, nil
}

// check returns an error if the new member cannot join, or if its name is in use. In --initial-cluster, etcd would read
// two members with the same name as one member with two URLs.
func (r replacement) check(o *Observation) error {
	if m := o.find(func(m *Member) bool { return m.Name == r.name }); m != nil {
		return fail.WithHint(fail.Usagef("member %s already exists at %s", m.Name, strings.Join(m.PeerURLs, ",")),
			"give the new member another name, or stop the old member first")
	}
	return o.checkJoin(r.peerURLs)
}
