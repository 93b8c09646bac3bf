package membership

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Member is an observed member.
type Member struct {
	Listed
	Endpoint   string        // client URL at which the member answered
	Status     *Status       // nil if the member did not answer
	Err        error         // why the member did not answer, or why its answer is not usable
	Latency    time.Duration // round-trip time of the status request
	CaughtUp   bool
	Alarms     []AlarmType // alarms that name this member
	Zone       string
	Ghost      bool     // the member was removed from the list, but still runs and answers
	Unresolved []string // host names in the client URLs that do not resolve

	peer peerPort

	// connected is set for the local member and its connected peers, if only the local member can be queried. See
	// observe_loopback.go.
	connected bool

	// movedTo is the member's new address if its peer URLs still point to an old, unreachable address. Otherwise it is "".
	movedTo string

	// isDownHere is set if the member does not answer, and belongs on the host that observes it.
	isDownHere bool

	hasLostItsPod bool // see [Observation.findLostPods]
}

// Observation is the observed state of a cluster.
type Observation struct {
	At        time.Time
	ClusterID uint64
	Members   []Member  // listed members in list order, followed by removed members that still run
	Leader    quorum.ID // 0 if the leader did not answer

	// Committed is the leader's commit index, or 0 without a leader. A member that has applied this index is up to date.
	Committed uint64

	HasQuorum bool      // true if Members comes from a linearizable list
	Lists     []List    // the member list of each member that answered
	Alarms    []Alarm   // active alarms, including the alarms of removed members
	Foreign   []Foreign // endpoints of other clusters
	isSplit   bool      // several servers claim the same member id; Conflict names them

	// Conflict explains why the current member list is ambiguous, or is "". Nothing may be changed while there is a conflict.
	Conflict string

	// IsRollingOut means that a command holds [RunningKey], so more membership changes may follow.
	IsRollingOut bool

	commands installer.Commands // see [Observation.WithCommands]

	intent            intent
	servesKubernetes  bool     // see [observer.servesKubernetes]
	nodes             []string // see [Observation.HasStackedPod]
	changingNodes     []string // see [readChangingNodes]
	nextLeader        []string // peer URLs of the next leader in the plan that the user has seen
	promotesOnOldEtcd bool     // see [Executor.PromotesOnOldEtcd]

	diverged   *divergence            // nil unless the revisions show that members have different data
	endpoints  map[quorum.ID][]string // all endpoints at which each member answered
	localOnly  bool                   // only the local member can be queried; see observe_loopback.go
	comparison *hashComparison        // nil if the members' hashes were not compared
}

// Foreign is an endpoint of another cluster.
type Foreign struct {
	Endpoint  string
	ClusterID uint64
	Revision  int64  // the other cluster's newest revision
	RaftTerm  uint64 // the other cluster's raft term
}

// Member returns the member with that id, or nil.
func (o *Observation) Member(id quorum.ID) *Member {
	i := slices.IndexFunc(o.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return nil
	}
	return &o.Members[i]
}

// Listed returns the members in the cluster's member list. It omits removed members that still run.
func (o *Observation) Listed() []*Member {
	var members []*Member
	for i := range o.Members {
		if !o.Members[i].Ghost {
			members = append(members, &o.Members[i])
		}
	}
	return members
}

// MemberAt returns the listed member with one of these peer URLs, or nil.
func (o *Observation) MemberAt(peerURLs []string) *Member {
	for _, m := range o.Listed() {
		if slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(peerURLs, u) }) {
			return m
		}
	}
	return nil
}

// peerURLs returns the peer URLs of all listed members.
func (o *Observation) peerURLs() (urls []string) {
	for _, m := range o.Listed() {
		urls = append(urls, m.PeerURLs...)
	}
	return urls
}

// Alarmed reports whether any member has an alarm of this type.
func (o *Observation) Alarmed(t AlarmType) bool {
	return slices.ContainsFunc(o.Alarms, func(a Alarm) bool { return a.Type == t })
}

// State converts the observation to a [quorum.State]. A member is considered to answer only if it follows the observed
// leader in the same raft term. Removed members that still run are omitted.
func (o *Observation) State() quorum.State {
	s := quorum.State{Leader: o.Leader}
	for _, m := range o.Listed() {
		s.Members = append(s.Members, quorum.Member{
			ID:       m.ID,
			Name:     m.Name,
			Learner:  m.Learner,
			Started:  m.Started(),
			Answers:  o.follows(m),
			CaughtUp: m.CaughtUp,
			Corrupt:  o.isCorrupt(m),
			Zone:     m.Zone,
		})
	}
	return s
}

// Started reports whether the member's etcd has ever run. The cluster learns a member's name only at its first start.
func (m *Member) Started() bool { return m.Name != "" || m.Status != nil }

// follows reports whether m answered, and follows the observed leader in the same raft term.
func (o *Observation) follows(m *Member) bool {
	answered := m.Status != nil && m.Err == nil
	if !answered || o.Leader == 0 || m.Status.Leader != o.Leader {
		return false
	}
	leader := o.Member(o.Leader)
	return leader != nil && leader.Status != nil && m.Status.RaftTerm == leader.Status.RaftTerm
}

// Lag returns how many entries of the raft log the member is behind the leader.
func (o *Observation) Lag(m *Member) uint64 {
	if m.Status == nil || m.Status.RaftApplied >= o.Committed {
		return 0
	}
	return o.Committed - m.Status.RaftApplied
}

// OtherMemberError means that another member answered at the endpoint of a member, for example through a tunnel or at
// a loopback address.
type OtherMemberError struct {
	Endpoint string
	ID       quorum.ID // the member that answered instead
}

func (e *OtherMemberError) Error() string {
	return fmt.Sprintf("%s: a different member, %s, responds at this URL", e.Endpoint, e.ID)
}

// CutOffError means that a member answers but cannot reach its leader.
type CutOffError struct {
	Endpoint string
	Err      error
}

func (e *CutOffError) Error() string {
	return fmt.Sprintf("%s: the member is cut off from the leader", e.Endpoint)
}

func (e *CutOffError) Unwrap() error { return e.Err }

// proxyError means that the endpoint is a proxy for several members, such as etcd's grpc-proxy. The state of
// a single member cannot be observed through it.
type proxyError struct{ endpoint string }

func errProxy(endpoint string) error {
	return fail.WithHint(&proxyError{endpoint}, "pass the client URLs of the members themselves as endpoints")
}

func (e *proxyError) Error() string {
	return e.endpoint + ": the endpoint is a proxy, not a cluster member"
}
