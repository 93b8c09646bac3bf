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

// AnswerTimeout is how long a member may take to answer a request. It is also how long a member may take to apply the
// leader's committed entries and still be considered healthy.
const AnswerTimeout = 5 * time.Second

// Listed is a member in a member list.
type Listed struct {
	ID         quorum.ID
	Name       string // "" until the member has started for the first time
	PeerURLs   []string
	ClientURLs []string // empty until the member has started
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

// List is the member list as reported by one member.
type List struct {
	ClusterID uint64
	MemberID  quorum.ID // the member that reported the list
	Members   []Listed  // sorted by id, as etcd returns them
}

// AlarmType is the type of an alarm.
type AlarmType string

const (
	// NoSpace means that a db has reached its quota. The alarm blocks writes and new leases.
	NoSpace AlarmType = "NOSPACE"

	// Corrupt means that members have different data. The alarm blocks writes, and may name the wrong member.
	Corrupt AlarmType = "CORRUPT"
)

// Alarm is an active alarm of a member.
type Alarm struct {
	MemberID quorum.ID
	Type     AlarmType
}

// Status is the state that a member reports about itself. Reading it needs no quorum.
type Status struct {
	ClusterID   uint64
	MemberID    quorum.ID
	Version     string    // etcd version, such as 3.6.16
	DowngradeTo string    // target version of a downgrade in progress, or ""; always "" on etcd 3.5
	DBSize      int64     // in bytes
	DBSizeInUse int64     // in bytes
	DBSizeQuota int64     // in bytes; 0 if unknown
	Leader      quorum.ID // 0 if the member knows of no leader
	RaftTerm    uint64
	RaftIndex   uint64 // highest committed index that the member knows of
	RaftApplied uint64
	Revision    int64
	Learner     bool
	Alarms      []Alarm       // active alarms of all members
	Errors      []string      // reported errors, excluding alarms
	Latency     time.Duration // round-trip time of the status request

	// ClockAhead is how far the member's clock is ahead of the local clock, to within a second. It is nil if unknown.
	ClockAhead *time.Duration

	// Flags are the flags that etcd was started with, such as --name=m1, or nil if unknown.
	Flags []string

	// CommandLine holds only the flags from etcd's command line. It is set if Flags also includes the settings from the
	// environment or the configuration file, and is nil otherwise.
	CommandLine []string

	// CertificateExpires is when the server certificate of the connection expires. It is zero without TLS.
	CertificateExpires time.Time
}

// Hash is the result of etcd's HashKV request: a hash of all keys and values up to a revision.
type Hash struct {
	Hash            uint32
	Revision        int64 // newest revision that the hash covers
	CompactRevision int64 // revision of the last compaction that the hash reflects
}

// Reader queries one member at one of its client URLs. It does not retry. An error says why the
// member did not answer.
type Reader interface {
	Status(ctx context.Context, endpoint string) (Status, error)

	// Members returns the member's local copy of the member list. If linearizable is set, it returns the cluster's
	// current list, which needs quorum.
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

	// Commit makes this member commit its db, which brings [Status.DBSizeInUse] up to date. It changes no data.
	Commit(ctx context.Context, endpoint string) error

	// Disarm ends an alarm.
	Disarm(ctx context.Context, endpoint string, alarm Alarm) error
}

// A Locker keeps two operators from changing a cluster at the same time.
type Locker interface {
	// Lock takes the cluster's lock on behalf of the named operator, and renews it until ctx ends. It does not wait: it
	// returns a [*LockedError] if another operator holds the lock, and [ErrAlarmed] if an alarm prevents locking.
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

// Client combines the cluster operations that an [Executor] needs.
type Client interface {
	Reader
	Changer
	Locker
	UpdateRecorder
}

// Errors that a [Client] returns.
var (
	ErrUnhealthy  = errors.New("etcd does not see enough healthy members yet") // a temporary error
	ErrNotStarted = errors.New("too few members have started")                 // as judged by the etcd server
	ErrNotFound   = errors.New("no such member")
	ErrExists     = errors.New("another member already has these peer URLs")
	ErrNotLearner = errors.New("the member is no longer a learner")
	ErrNotReady   = errors.New("the learner has not caught up") // as judged by the leader
	ErrLearners   = errors.New("the cluster already has a learner")
	ErrNotLeader  = errors.New("not the leader")
	ErrAlarmed    = errors.New("an alarm forbids writes") // NOSPACE and CORRUPT also prevent leases and locks
	ErrLockLost   = errors.New("this process may have lost its lock in etcd")
)

// LockedError means that another operator has the lock.
type LockedError struct {
	Key   string // the lock's key; "" means [LockKey]
	Who   string
	Since time.Time
}

func (e *LockedError) Error() string {
	action := "is changing the membership"
	if e.Key != "" && e.Key != LockKey {
		action = "holds " + e.Key
	}
	return fmt.Sprintf("%s %s, since %s", e.Who, action, e.Since.UTC().Format(time.RFC3339))
}

// Step is one step of a plan. It extends [quorum.Step] with the other parameters of the request.
type Step struct {
	quorum.Step
	Name     string   // the member's name
	PeerURLs []string // the member's peer URLs; for AddLearner and Update, the new URLs
}

// String describes the step, such as "remove m3".
func (s Step) String() string { return fmt.Sprintf("%s %s", s.Kind, s.Name) }
