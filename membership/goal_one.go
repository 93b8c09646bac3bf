package membership

import (
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Each goal in this file concerns one existing member, which the caller identifies as for [Observation.Named]. The goal
// looks the member up once, when the cluster is first observed.

// Promote returns the goal of turning a learner into a voter.
func Promote(member string) Goal { return goal{promotion{who: member}} }

type promotion struct {
	who string
	id  quorum.ID
}

func (p promotion) resolve(o *Observation) (decider, error) {
	if p.id != 0 {
		return p, nil
	}

	m, err := o.Named(p.who)
	if err != nil {
		return nil, err
	}

	p.id = m.ID
	return p, nil
}

func (p promotion) next(o *Observation) (Step, bool, error) {
	m := o.member(p.id)
	if m == nil {
		return Step{}, false, errGone(p.who)
	}
	return o.step(quorum.Promote, m), m.Learner, nil
}

// errGone returns the error for a member that has disappeared since the first observation.
func errGone(who string) error {
	return fail.Usagef("member %s no longer exists: somebody else has removed it", who)
}

// Remove returns the goal of removing a member. If the cluster has no such member, an id results in [ErrNotFound], and
// a name results in a usage error.
func Remove(member string) Goal { return goal{removal{who: member}} }

type removal struct {
	who string
	id  quorum.ID
}

func (r removal) resolve(o *Observation) (decider, error) {
	if r.id != 0 {
		return r, nil
	}

	m, err := o.Named(r.who)
	switch {
	case err == nil:
		r.id = m.ID
	case !isID(r.who):
		return nil, err
	case o.HasQuorum:
		// Report a missing member only if the cluster has quorum, because the member list may be stale otherwise.
		return nil, fail.WithHint(fmt.Errorf("remove %s: %w", r.who, ErrNotFound),
			"it may have been removed already; the members are %s", o.labels())
	}
	return r, nil
}

func (r removal) next(o *Observation) (Step, bool, error) {
	m := o.member(r.id)
	if m == nil {
		return Step{}, false, nil
	}
	return o.removalStep(m, func(other *Member) bool { return other.ID != r.id }), true, nil
}

// Update returns the goal of setting a member's peer URLs.
func Update(member string, peerURLs []string) Goal {
	return goal{update{who: member, peerURLs: peerURLs}}
}

type update struct {
	who      string
	peerURLs []string
	id       quorum.ID
}

func (u update) resolve(o *Observation) (decider, error) {
	if u.id != 0 {
		return u, nil
	}

	if len(u.peerURLs) == 0 {
		return nil, fail.Usagef("no peer URLs for member %s", u.who)
	}
	if err := checkPeerURLs(u.peerURLs); err != nil {
		return nil, err
	}

	m, err := o.Named(u.who)
	if err != nil {
		return nil, err
	}

	u.id = m.ID
	return u, nil
}

func (u update) next(o *Observation) (Step, bool, error) {
	m := o.member(u.id)
	switch {
	case m == nil:
		return Step{}, false, errGone(u.who)
	case sameURLs(m.PeerURLs, u.peerURLs):
		return Step{}, false, nil
	}

	s := o.step(quorum.Update, m)
	s.PeerURLs = u.peerURLs
	return s, true, o.checkFree(u.peerURLs, m)
}

// MoveLeader returns the goal of making a voter the leader. The target [Best] selects the healthiest voter that is not
// the leader in the first observation.
func MoveLeader(target string) Goal { return goal{transfer{who: target}} }

type transfer struct {
	who string
	id  quorum.ID
}

func (t transfer) resolve(o *Observation) (decider, error) {
	if t.id != 0 {
		return t, nil
	}

	m, err := o.Named(t.who)
	if t.who == Best {
		m = o.healthiest(anyMember)
		if m == nil {
			return nil, fail.Unsafef("no other voter can become the leader")
		}
		err = nil
	}
	if err != nil {
		return nil, err
	}

	t.id = m.ID
	return t, nil
}

func (t transfer) next(o *Observation) (Step, bool, error) {
	m := o.member(t.id)
	if m == nil {
		return Step{}, false, errGone(t.who)
	}
	return o.step(quorum.MoveLeader, m), m.ID != o.Leader, nil
}
