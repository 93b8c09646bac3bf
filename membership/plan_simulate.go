package membership

import (
	"math"
	"slices"

	"github.com/etcdha/etcdha/membership/quorum"
)

// After returns the expected observation after a step. An added member gets an unused id, which
// differs from the one that etcd will assign.
func (o *Observation) After(s Step) *Observation {
	out := *o
	out.Members = slices.Clone(o.Members)

	switch s.Kind {
	case quorum.AddLearner:
		out.Members = append(out.Members, Member{Listed: Listed{ID: o.unusedID(), PeerURLs: s.PeerURLs, Learner: true}})
		return &out
	case quorum.Remove:
		out.Members = slices.DeleteFunc(out.Members, func(m Member) bool { return m.ID == s.ID && !m.Ghost })
		if out.Leader == s.ID {
			out.Leader = 0
		}
		return &out
	case quorum.MoveLeader:
		return out.setLeader(s.ID)
	}

	m := out.member(s.ID)
	if m == nil {
		return &out
	}

	switch s.Kind {
	case quorum.Update:
		m.PeerURLs = s.PeerURLs
		m.movedTo = ""
	case quorum.Promote:
		m.Learner = false
		if m.Status != nil {
			status := *m.Status
			status.Learner = false
			m.Status = &status
		}
	case quorum.Heal:
		out.markHealthy(m, s.Name)
	}
	return &out
}

// markHealthy marks the member as running and up to date.
func (o *Observation) markHealthy(m *Member, name string) {
	status := Status{ClusterID: o.ClusterID, MemberID: m.ID, Leader: o.Leader, Learner: m.Learner}
	if leader := o.member(o.Leader); leader != nil && leader.Status != nil {
		status = *leader.Status
		status.MemberID = m.ID
		status.Learner = m.Learner
		status.RaftApplied = status.RaftIndex
	}

	m.Status = &status
	m.Err = nil
	m.CaughtUp = true

	// The member's latency is unknown. Assume the worst observed latency, so that other members are preferred as leader.
	for i := range o.Members {
		m.Latency = max(m.Latency, o.Members[i].Latency)
	}

	if m.Name == "" {
		m.Name = name
	}
}

// setLeader changes the leader in the observation, and in the status of each member that followed the old leader.
func (o *Observation) setLeader(leader quorum.ID) *Observation {
	for i, m := range o.Members {
		if m.Status != nil && m.Status.Leader == o.Leader {
			status := *m.Status
			status.Leader = leader
			o.Members[i].Status = &status
		}
	}

	o.Leader = leader
	return o
}

// unusedID returns the largest id that no member has.
func (o *Observation) unusedID() quorum.ID {
	id := quorum.ID(math.MaxUint64)
	for o.member(id) != nil {
		id--
	}
	return id
}

// idOf returns the id of the step's member. If the member did not exist when the plan was made, idOf looks it up by its
// peer URLs.
func (o *Observation) idOf(s Step) quorum.ID {
	if s.ID != 0 || s.Kind == quorum.AddLearner {
		return s.ID
	}
	if m := o.withPeerURLs(s.PeerURLs); m != nil {
		return m.ID
	}
	return 0
}

// member returns the listed member with the given id, or nil.
func (o *Observation) member(id quorum.ID) *Member {
	return o.find(func(m *Member) bool { return m.ID == id && id != 0 })
}

// withPeerURLs returns the member with exactly these peer URLs, or nil.
func (o *Observation) withPeerURLs(urls []string) *Member {
	return o.find(func(m *Member) bool { return sameURLs(m.PeerURLs, urls) })
}

func (o *Observation) find(is func(*Member) bool) *Member {
	if found := o.filter(is); len(found) > 0 {
		return found[0]
	}
	return nil
}

func (o *Observation) count(is func(*Member) bool) int { return len(o.filter(is)) }

// isHealthy reports whether the member is healthy, as defined by package quorum. A simulated state may have no leader.
// In that case, the member only has to be up to date and not corrupt.
func (o *Observation) isHealthy(id quorum.ID) bool {
	m, _ := o.State().Member(id)
	if o.Leader == 0 {
		return m.CaughtUp && !m.Corrupt
	}
	return m.Able()
}

// sameURLs reports whether two lists contain the same URLs. It ignores their order, because etcd sorts them.
func sameURLs(a, b []string) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(u string) bool { return !slices.Contains(b, u) })
}

func shareURL(a, b []string) bool {
	return slices.ContainsFunc(a, func(u string) bool { return slices.Contains(b, u) })
}
