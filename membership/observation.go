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
	Endpoint   string        // where it answered
	Status     *Status       // nil: it did not answer
	Err        error         // why it did not answer, or why its answer does not count
	Latency    time.Duration // of the answer
	CaughtUp   bool
	Alarms     []AlarmType // its own
	Zone       string
	Ghost      bool     // it answers, but is not in the list: it was removed and still runs
	Unresolved []string // hosts of its client URLs that cannot be resolved

	peer      peerPort
	connected bool   // see observe_loopback.go
	movedTo   string // the host at which it runs, if the others look for it at another one in vain
}

// Observation is the observed state of a cluster.
type Observation struct {
	At        time.Time
	ClusterID uint64
	Members   []Member  // first the listed ones in the order of the list, then ghosts
	Leader    quorum.ID // 0 if the leader did not answer
	Committed uint64    // the leader's commit index; a member that has applied it is up to date; 0 without a leader
	HasQuorum bool      // Members comes from a linearizable list
	Lists     []List    // of every member that answered
	Alarms    []Alarm   // also of members that do not exist any more
	Foreign   []Foreign // endpoints of other clusters
	isSplit   bool      // Conflict names servers with one member id
	Conflict  string    // why the current member list is ambiguous, so that nothing may be changed; "" if it is not

	// IsRollingOut means that a command holds [RunningKey], so that more changes may follow.
	IsRollingOut bool

	commands installer.Commands // see [Observation.WithCommands]

	intent            intent
	nodes             []string // see [Observation.HasStackedPod]
	changingNodes     []string // see [readChangingNodes]
	nextLeader        []string // peer URLs of the member to which the shown plan moves the leader
	promotesOnOldEtcd bool     // as in [Executor]

	forked    []Finding              // that members of this cluster have different histories
	endpoints map[quorum.ID][]string // all endpoints that lead to a member
	localOnly bool                   // see observe_loopback.go
	verdict   *verdict               // nil: the data were not compared
}

// Foreign is an endpoint of another cluster.
type Foreign struct {
	Endpoint  string
	ClusterID uint64
	Revision  int64  // newest one
	RaftTerm  uint64 // of this cluster
}

// Member returns the member with that id, or nil.
func (o *Observation) Member(id quorum.ID) *Member {
	i := slices.IndexFunc(o.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return nil
	}
	return &o.Members[i]
}

// Listed returns the members of the cluster: those of the list, without ghosts.
func (o *Observation) Listed() []*Member {
	var members []*Member
	for i := range o.Members {
		if !o.Members[i].Ghost {
			members = append(members, &o.Members[i])
		}
	}
	return members
}

// Alarmed reports whether any member has an alarm of this type.
func (o *Observation) Alarmed(t AlarmType) bool {
	return slices.ContainsFunc(o.Alarms, func(a Alarm) bool { return a.Type == t })
}

// State returns the state for package quorum. A member counts as answering if it follows the observed leader in its
// term. Ghosts are omitted, since they are not members.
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
			Corrupt:  o.corrupt(m),
			Zone:     m.Zone,
		})
	}
	return s
}

// Started reports whether the member's etcd has ever run. The cluster learns the name of a
// member only then.
func (m *Member) Started() bool { return m.Name != "" || m.Status != nil }

// follows reports whether the member answered, and follows the observed leader in its term.
func (o *Observation) follows(m *Member) bool {
	if m.Status == nil || m.Err != nil || o.Leader == 0 || m.Status.Leader != o.Leader {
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
	ID       quorum.ID // who answered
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
