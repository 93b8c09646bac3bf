// Package membership changes the members of an etcd cluster. It observes the cluster,
// plans the steps to a goal, and executes them one at a time.
//
// These invariants hold:
//
//   - Before each step, the cluster is observed again. A step that package quorum refuses for that state is
//     not taken, unless the operator has forced it and said why.
//   - No plan is stored. After a crash, a timeout or a change by somebody else, the same call continues from
//     the current state of the cluster.
//   - If the effect of a step is uncertain, it is read from the cluster and never assumed.
package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/quorum"
)

// AnswerTimeout limits the time of an answer. It also limits the time for a member to apply what the leader had committed
// before, to count as healthy.
const AnswerTimeout = 5 * time.Second

// Listed is a member in a member list.
type Listed struct {
	ID         quorum.ID
	Name       string // "" until it has started for the first time
	PeerURLs   []string
	ClientURLs []string // none until it has started
	Learner    bool
}

// Label returns the name of the member, or its id if it has no name.
func (l Listed) Label() string {
	if l.Name == "" {
		return l.ID.String()
	}
	return text.Line(l.Name)
}

func (l Listed) role() string {
	if l.Learner {
		return "learner"
	}
	return "voter"
}

// List is the member list of one member.
type List struct {
	ClusterID uint64
	MemberID  quorum.ID // who gave it
	Members   []Listed  // in order of ids, as etcd gives them
}

// AlarmType is the type of an alarm.
type AlarmType string

const (
	NoSpace AlarmType = "NOSPACE" // the db has reached its quota: no writes, no leases
	Corrupt AlarmType = "CORRUPT" // members have different data: no writes; its member may be the wrong one
)

// Alarm is an active alarm of a member.
type Alarm struct {
	MemberID quorum.ID
	Type     AlarmType
}

// Status is what a member reports about itself. It needs no quorum.
type Status struct {
	ClusterID   uint64
	MemberID    quorum.ID
	Version     string    // of etcd, such as 3.6.16
	DowngradeTo string    // version to which the cluster is being downgraded; "" if it is not, and from etcd 3.5
	DBSize      int64     // bytes
	DBSizeInUse int64     // bytes
	DBSizeQuota int64     // bytes; 0: not known
	Leader      quorum.ID // 0 if it knows none
	RaftTerm    uint64
	RaftIndex   uint64 // committed, as far as the member knows
	RaftApplied uint64
	Revision    int64
	Learner     bool
	Alarms      []Alarm        // of any member
	Errors      []string       // other than alarms
	Latency     time.Duration  // of this answer
	ClockAhead  *time.Duration // difference of the member's clock to ours, to within a second; nil if unknown
	Flags       []string       // with which its etcd was started, such as --name=m1; nil if unknown
	CommandLine []string       // nil unless Flags also has the settings from its environment or its configuration file
	// CertificateExpires is when the server certificate of the connection expires. It is zero without TLS.
	CertificateExpires time.Time
}

// Hash is a HashKV.
type Hash struct {
	Hash            uint32
	Revision        int64 // up to which the hash was computed
	CompactRevision int64 // of the last compaction that the hash includes
}

// Reader queries one member at one of its client URLs. It does not retry. An error says why the
// member did not answer.
type Reader interface {
	Status(ctx context.Context, endpoint string) (Status, error)
	// Members returns the member list as this member has it. If linearizable is set, it returns the list of
	// the cluster, which needs quorum.
	Members(ctx context.Context, endpoint string, linearizable bool) (List, error)
	// Hash returns the hash of the member's data up to a revision; 0 means its newest revision. The member
	// applies no writes while it computes the hash.
	Hash(ctx context.Context, endpoint string, revision int64) (Hash, error)
}

// Changer asks one member to commit a change. The change may have taken effect even after an
// error: observe the cluster to find out.
type Changer interface {
	// Change commits a step. It returns ErrUnhealthy if the server does not see enough healthy members, which is
	// temporary.
	Change(ctx context.Context, endpoint string, step Step) error
	// Defragment rewrites the db of this member, which does not serve requests during that time.
	Defragment(ctx context.Context, endpoint string) error
	// Disarm ends an alarm.
	Disarm(ctx context.Context, endpoint string, alarm Alarm) error
}

// Locker keeps operators apart.
type Locker interface {
	// Lock takes the lock of the cluster at endpoints for the operator who. It returns a [*LockedError] at once if another
	// operator has the lock, and [ErrAlarmed] if an alarm makes a lock impossible. The lock is renewed until ctx ends.
	Lock(ctx context.Context, endpoints []string, who string) (Lock, error)
}

// Lock is a lock that is held until it is released. After a crash, it expires with its lease; see
// [LockWait].
type Lock interface {
	// Held returns [ErrLockLost] unless the lock is valid for at least d from now, by the
	// monotonic clock.
	Held(d time.Duration) error
	// Release releases the lock. Call it once.
	Release(ctx context.Context) error
}

// Client is everything that an [Executor] needs of a cluster.
type Client interface {
	Reader
	Changer
	Locker
}

// Errors that a [Client] returns.
var (
	ErrUnhealthy  = errors.New("etcd does not see enough healthy members yet") // passes
	ErrNotStarted = errors.New("too few members have started")                 // in the server's eyes
	ErrNotFound   = errors.New("no such member")
	ErrExists     = errors.New("another member already has these peer URLs")
	ErrNotLearner = errors.New("the member is no longer a learner")
	ErrNotReady   = errors.New("the learner has not caught up") // in the leader's eyes
	ErrLearners   = errors.New("the cluster already has a learner")
	ErrNotLeader  = errors.New("not the leader")
	ErrAlarmed    = errors.New("an alarm forbids writes") // NOSPACE or CORRUPT: no leases, no locks
	ErrLockLost   = errors.New("this process may have lost its lock in etcd")
)

// LockedError means that another operator has the lock.
type LockedError struct {
	Key   string // of the lock; "" is [LockKey]
	Who   string
	Since time.Time
}

func (e *LockedError) Error() string {
	does := "is changing the membership"
	if e.Key != "" && e.Key != LockKey {
		does = "holds " + e.Key
	}
	return fmt.Sprintf("%s %s, since %s", e.Who, does, e.Since.UTC().Format(time.RFC3339))
}

// Step is a step of a plan: the change for package quorum, and the other parameters of the
// request.
type Step struct {
	quorum.Step
	Name     string   // of the member
	PeerURLs []string // of the member: new ones for AddLearner and Update
}

// String describes the step, such as "remove m3".
func (s Step) String() string { return fmt.Sprintf("%s %s", s.Kind, s.Name) }
