package host

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Seen holds the observations of a host and its cluster that [Decide] needs.
type Seen struct {
	PeerURLs []string      // peer URLs of the member on this host
	Data     bool          // the data directory contains etcd data
	Owner    datadir.Owner // cluster ID and member ID stored in the local data; zero if the data is damaged
	Revision int64         // revision of the local data, or 0 if unknown
	Members  []quorum.ID   // members listed in the local data; empty if unknown

	// Cluster is the observed state of a cluster, or nil if no member answers. Normally it describes the cluster that the
	// local data belongs to. There is one exception: if that cluster lacks quorum and a second cluster has quorum, Cluster
	// describes the second cluster.
	Cluster *membership.Observation
}

// Action is the next step toward a running member on this host.
type Action string

// The actions that [Decide] can choose for a host.
const (
	Nothing Action = "nothing"
	Start   Action = "start"  // start etcd on its existing data
	Join    Action = "join"   // add the member unless it is a learner already, start it, wait for it, and promote it
	Remove  Action = "remove" // remove the member that has lost its data
	Wait    Action = "wait"   // wait for the cluster to have quorum
	Refuse  Action = "refuse" // do not start etcd, because the local data does not belong to the member

	Mistaken Action = "mistaken" // no data was found although the member is running, so the data must be elsewhere
)

// Decision is what to do, and why.
type Decision struct {
	Action Action
	Member quorum.ID // the member to remove
	Serves bool      // the cluster has quorum, so the started etcd should become healthy
	Why    string
}

// Decide returns the next action for a host.
//
// An etcd without data may start only to join a cluster that has quorum. An etcd with data starts even if the cluster does
// not answer, because all hosts may be booting together. Decide refuses to start an etcd with data only if a running
// cluster proves that the data is obsolete.
func Decide(s Seen) Decision {
	o := s.Cluster
	if o != nil && o.HasQuorum {
		if s.Data {
			return withData(s)
		}
		return withoutData(o, s.PeerURLs)
	}

	switch {
	case s.Data:
		return Decision{Action: Start, Why: "this host has etcd data, but the cluster is not responding"}
	case o == nil:
		return Decision{Action: Wait, Why: "this host has no etcd data, and no other member is responding"}
	}

	if m := o.MemberAt(s.PeerURLs); m != nil && m.Status != nil {
		return mistaken(m)
	}
	return Decision{Action: Wait, Why: "this host has no etcd data, and the cluster has no quorum: " + o.Summary()}
}

func mistaken(m *membership.Member) Decision {
	return Decision{Action: Mistaken, Why: m.Label() + " is running, but its data is not in the expected data directory"}
}

func withData(s Seen) Decision {
	o := s.Cluster
	m := s.Cluster.Member(quorum.ID(s.Owner.Member))
	own := s.Owner.Cluster == o.ClusterID

	answers := m != nil && !m.Ghost && m.Status != nil
	switch {
	case s.Owner == datadir.Owner{}:
		return Decision{Action: Refuse, Why: "are damaged"}
	case own && answers:
		if m.Learner {
			return Decision{Action: Join, Why: m.Label() + " does not vote yet"}
		}
		return Decision{Action: Nothing, Why: m.Label() + " is already a member and has its data"}
	case s.isAhead():
		return Decision{Action: Start,
			Why: "this host has etcd data that may be newer than the data on member " + o.Listed()[0].Label() + ". " +
				"That member may have started on an empty disk and bootstrapped a new cluster"}
	case !own:
		return Decision{Action: Refuse, Why: fmt.Sprintf("belongs to another cluster, %x; this cluster is %x", s.Owner.Cluster, o.ClusterID)}
	case m == nil || m.Ghost:
		return Decision{Action: Refuse, Why: fmt.Sprintf("belongs to member %x, which was removed", s.Owner.Member)}
	case hasBootstrapped(o, m), len(o.Listed()) > 1 && slices.Equal(s.Members, []quorum.ID{m.ID}):
		return Decision{Action: Refuse, Why: "belongs to a separate cluster that this host's etcd bootstrapped on an empty disk"}
	case m.Learner:
		return Decision{Action: Join, Why: m.Label() + " does not vote yet"}
	}
	return Decision{Action: Start, Serves: true, Why: "this host has etcd data, but etcd is not running"}
}

// isAhead reports whether this host's etcd data may be newer than the data of the running cluster, s.Cluster.
//
// A higher local revision is one sign of that. The other sign is that the running cluster has the local data's cluster ID but
// only one member, while the local data lists several. That single member may have started over on an empty disk. Its
// revision then proves nothing, because new writes may have pushed it past the local revision.
func (s Seen) isAhead() bool {
	listed := s.Cluster.Listed()
	newest := int64(0)
	for _, m := range listed {
		if m.Status != nil {
			newest = max(newest, m.Status.Revision)
		}
	}

	shrankToOne := s.Owner.Cluster == s.Cluster.ClusterID && len(listed) == 1 && len(s.Members) > 1
	return s.Revision > newest || shrankToOne
}

// hasBootstrapped reports whether member m seems to have bootstrapped a new cluster: an etcd answers with m's cluster ID
// and member ID, but has a different history than the other members.
func hasBootstrapped(o *membership.Observation, m *membership.Member) bool {
	return m.Status == nil && slices.ContainsFunc(membership.Findings(o), func(f membership.Finding) bool {
		return f.Member == m.Label() && (f.Code == finding.TwoClusters || f.Code == finding.OtherCluster)
	})
}

func withoutData(o *membership.Observation, peerURLs []string) Decision {
	m := o.MemberAt(peerURLs)
	switch {
	case m == nil:
		return Decision{Action: Join, Why: "this host's etcd is not a member yet"}
	case m.Status != nil:
		return mistaken(m)
	case m.Learner && !m.Started():
		return Decision{Action: Join, Why: "this host's member was added, but has never started"}
	}
	return Decision{Action: Remove, Member: m.ID, Why: m.Label() + " has lost its data"}
}
