package membership

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Best makes [MoveLeader] choose the healthiest voter.
const Best = "best"

// isDead reports whether m cannot recover by itself, because it does not answer or its data is corrupt. A member that
// is only behind is not dead.
func (o *Observation) isDead(m *Member) bool {
	return m.Status == nil || o.isCorrupt(m)
}

func (o *Observation) step(kind quorum.Kind, m *Member) Step {
	return Step{Step: quorum.Step{Kind: kind, ID: m.ID}, Name: m.Label(), PeerURLs: m.PeerURLs}
}

// promotionStep returns the next step that turns a learner into a voter: either waiting for it to catch up, or promoting it.
func (o *Observation) promotionStep(m *Member, name string) Step {
	kind := quorum.Promote
	if !o.isHealthy(m.ID) {
		kind = quorum.Heal
	}

	s := o.step(kind, m)
	if m.Name == "" {
		s.Name = name
	}
	return s
}

func addStep(name string, peerURLs []string) Step {
	return Step{Step: quorum.Step{Kind: quorum.AddLearner}, Name: name, PeerURLs: peerURLs}
}

// removalStep returns the next step toward removing m. If m is the leader, the leadership is moved first, to avoid an election.
func (o *Observation) removalStep(m *Member, stays func(*Member) bool) Step {
	if m.ID == o.Leader {
		if next := o.healthiest(stays); next != nil {
			return o.step(quorum.MoveLeader, next)
		}
	}
	return o.step(quorum.Remove, m)
}

// Lag and latency are rounded down to these units before members are compared. Smaller differences are noise, such as a
// write in progress or a late packet, and must not change a plan.
const (
	lagResolution     = 1000 // in raft log entries
	latencyResolution = 5 * time.Millisecond
)

// healthiest returns the best voter to lead instead of the current leader, or nil if no other voter is healthy. It
// prefers, in this order: a voter that stays in the cluster, the smallest raft lag, the voter that was already shown to
// the user as the next leader, the lowest latency, and a voter whose zone is known. On a tie, the first voter in the
// member list wins.
func (o *Observation) healthiest(stays func(*Member) bool) *Member {
	var voters []*Member
	for i := range o.Members {
		if m := &o.Members[i]; !m.Learner && m.ID != o.Leader && o.isHealthy(m.ID) {
			voters = append(voters, m)
		}
	}
	if len(voters) == 0 {
		return nil
	}

	return slices.MinFunc(voters, func(a, b *Member) int {
		return cmp.Or(
			trueFirst(stays(a), stays(b)),
			cmp.Compare(o.Lag(a)/lagResolution, o.Lag(b)/lagResolution),
			trueFirst(sameURLs(a.PeerURLs, o.nextLeader), sameURLs(b.PeerURLs, o.nextLeader)),
			cmp.Compare(a.Latency/latencyResolution, b.Latency/latencyResolution),
			trueFirst(a.Zone != "", b.Zone != ""),
		)
	})
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func anyMember(*Member) bool { return true }

// checkJoin returns an error if the peer URLs are invalid for a new member, or if a new member could not reach the
// existing members.
func (o *Observation) checkJoin(peerURLs []string) error {
	if err := o.checkFree(peerURLs, nil); err != nil {
		return err
	}

	if m := o.find(func(m *Member) bool { return m.movedTo != "" }); m != nil {
		what, remedy := o.describeMove(m)
		return fail.WithHint(fail.Usagef("%s", what), "first: %s\n%s", remedy, outOfReach)
	}

	local := o.find(func(m *Member) bool { return onlyLoopback(m.PeerURLs) })
	if local == nil || onlyLoopback(peerURLs) {
		return nil
	}
	return fail.WithHint(fail.Usagef("member %s advertises the peer URL %s, which other hosts cannot reach", local.Label(),
		strings.Join(local.PeerURLs, ",")),
		"first set the peer URL of %s to the address of its host: %s", local.Label(), advice.Update(local.Label(), advice.AnyURL))
}

func onlyLoopback(urls []string) bool {
	return !slices.ContainsFunc(etcdclient.Hosts(urls...), func(host string) bool { return !ipaddress.IsLoopback(host) })
}

// checkPorts refuses peer URLs with the port on which members serve clients.
func (o *Observation) checkPorts(peerURLs []string) error {
	for _, peer := range peerURLs {
		at := portOf(peer)
		serves := func(urls []string) bool {
			return slices.ContainsFunc(urls, func(u string) bool { return portOf(u) == at })
		}

		m := o.find(func(m *Member) bool { return serves(m.ClientURLs) })
		if m == nil || o.find(func(m *Member) bool { return serves(m.PeerURLs) }) != nil {
			continue
		}

		return fail.WithHint(fail.Usagef("%s is not a peer URL: %s is the client port of %s", peer, at, m.Label()),
			"use the peer port, such as %s", portOf(m.PeerURLs[0]))
	}
	return nil
}

func portOf(s string) string {
	u, err := url.Parse(s)
	if err != nil {
		return ""
	}
	return u.Port()
}

// checkFree returns an error if a peer URL uses a client port, or belongs to a member other than m. etcd also refuses
// duplicate peer URLs.
func (o *Observation) checkFree(peerURLs []string, m *Member) error {
	if err := o.checkPorts(peerURLs); err != nil {
		return err
	}

	other := o.find(func(other *Member) bool {
		return (m == nil || other.ID != m.ID) && shareURL(other.PeerURLs, peerURLs)
	})
	if other == nil {
		return nil
	}

	return fail.WithHint(fail.Usagef("peer URL %s belongs to member %s", strings.Join(other.PeerURLs, ","), other.Label()),
		"replace that member, or give the new member another host or port")
}
