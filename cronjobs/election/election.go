// Package election decides which of several daemon instances is active for a cluster. The period in which an instance is active
// is called a term.
//
// At most one instance holds the election lock, which has a lease. That instance uses the monotonic clock to know how long the
// lock stays valid. If it cannot renew the lock within the renew deadline, it ends its term and uses the rest of the lease to
// stop its work. Work that stops too slowly can do nothing irrevocable, because [Term.MayAct] returns an error once the term
// has ended. The instance releases the lock only after the work has stopped, although a lock that cannot be renewed expires
// earlier.
//
// Each cluster has its own election and its own attendance list, which names the running instances. To spread the clusters over
// the instances, each cluster has a preferred instance, chosen from the list by rendezvous hashing. An idle active instance
// hands over to the preferred instance, unless [Options.Stays] keeps it active. An instance that cannot do its work leaves the
// list, and hands over to any other instance.
//
// An etcd alarm makes it impossible to take the lock. During an alarm, one instance is therefore active without the lock; see
// [Acts]. After the alarm, another instance may take the lock. The instance without the lock then stops within a retry period,
// or within a lease duration if it cannot read the lock.
//
// The two instances must not work at the same time. A new lock holder therefore starts work no earlier than one lease duration
// after it first saw the lock held, by itself or by another instance. A process waits in this way after it starts, and after
// each alarm that it has seen. It does not wait for an alarm that began and ended between two of its requests to etcd, or
// with [Options.MayOverlap].
package election

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// The default durations are the same as in the leader election of Kubernetes.
const (
	DefaultLeaseDuration = 15 * time.Second
	DefaultRenewDeadline = 10 * time.Second
	DefaultRetryPeriod   = 2 * time.Second
)

// Registry gives one instance access to a cluster's election lock and to its attendance list, which names the running
// instances. Both are kept in the cluster's etcd.
//
// The methods may be called concurrently. An [Elector] closes a Registry that implements io.Closer.
type Registry interface {
	// Lead takes the lock if it is free. It returns a [*TakenError] if another instance holds the lock, and [ErrAlarmed] if the
	// lock is free but an etcd alarm blocks it. The lock outlives ctx.
	Lead(ctx context.Context) (Lock, error)

	// Attend adds an entry for this instance to the attendance list (the list of running instances). The entry stays for as
	// long as the returned lock is renewed, even after ctx ends. Attend returns a [*TakenError] if the list already has an
	// entry with the same name.
	//
	// The entry also names the etcd member on this host. If that member is replaced, the entry is outdated, and the returned
	// Lock stops being held. During an etcd alarm, the outdated entry is kept instead, because no new entry could be written.
	Attend(ctx context.Context) (Lock, error)

	// Attending returns the current list of running instances. The read requires a quorum.
	Attending(ctx context.Context) (Attendance, error)

	// Freed waits until the lock is free or has a new holder. It must notice the change within half a retry period. That is the
	// head start that the other instances give to the instance that [Prefer] selects for the lock. Freed returns an error if
	// ctx ends or the lock can no longer be read.
	Freed(ctx context.Context) error
}

// Lock is a key with a lease, renewed until it is released.
type Lock interface {
	// Held returns an error unless the lease stays valid for at least the given duration.
	Held(d time.Duration) error

	// Release releases the lock. After that, Held returns an error. If Release fails, the lock expires
	// with its lease.
	Release(ctx context.Context) error
}

// Instance is one of several daemons with the same configuration.
type Instance struct {
	Name   string // unique among all instances
	Member uint64 // the ID of the etcd member on the instance's host, or 0 if the host has no member
}

// Attendance lists the etcdha instances that are running for a cluster. It also holds the facts that decide which instance is
// active while an etcd alarm blocks the election lock.
type Attendance struct {
	Active    string // the instance that holds the lock, or "" if the lock is free
	Instances []Instance
	Voters    []uint64 // the IDs of the voting members

	// Self describes this instance, even if it is not in Instances. Self is nil until the id of the etcd member on this host is
	// known.
	Self *Instance

	Alarmed bool // whether an etcd alarm keeps every instance from taking the lock
}

// ErrAlarmed means that no instance can take the lock because of an etcd alarm.
var ErrAlarmed = errors.New("an etcd alarm is blocking the election lock, which decides which etcdha instance runs the jobs")

// TakenError is returned if the election lock, or the requested entry on the list of running instances, is already held. It
// names the holder.
type TakenError struct {
	Who string
}

func (e *TakenError) Error() string { return e.Who + " is active" }

// Options configure an [Elector]. Fit, CutOff, Stays, Due, Taken, Alarmed and the durations are optional.
type Options struct {
	Cluster  string
	Self     string // name of this instance
	Registry Registry

	// Idle reports whether another instance could take over without interrupting any work. It is called only while this
	// instance is active.
	Idle func() bool

	// Fit reports whether this instance can do its work. If it cannot, it leaves the cluster to the other instances, if there are
	// any. The default always returns true.
	Fit func() bool

	// CutOff reports whether this instance can do no work at all. It is consulted only while Fit returns false. An unfit
	// instance normally stays on the list of running instances if it is the only one listed. If CutOff returns true, it leaves
	// the list even then, so that an instance that starts later does not hand over to it. The default always returns false.
	CutOff func() bool

	// Stays reports whether this instance stays active although [Prefer] selects another. The default always returns false.
	Stays func() bool

	// Due reports how overdue the next backup is. During an etcd alarm, the instances may try that backup one after another,
	// each for a fixed time called a turn; see [Acts]. Due returns the number of turns that have passed since the backup became
	// due. The default always returns 0.
	Due func() int

	// Taken is called whenever another instance is seen to hold the lock, or to act without the lock during an alarm. It may be
	// nil.
	Taken func(who string)

	// Alarmed is called whenever the lock is free but an etcd alarm blocks it. It may be nil.
	Alarmed func()

	// MayOverlap is set if the work does no harm beside that of an instance without the lock. A term then starts as soon as the lock
	// is held.
	MayOverlap bool

	// See [Check] for valid durations. The locks of the Registry must use the same LeaseDuration.
	LeaseDuration, RenewDeadline, RetryPeriod time.Duration

	// Now has to be monotonic, as time.Now is.
	Now func() time.Time
	Log *slog.Logger
}

// jitterFactor is the jitter factor that Kubernetes' leader election applies to its retry period. As in Kubernetes, the renew
// deadline must be longer than the retry period multiplied by this factor.
const jitterFactor = 1.2

// Check returns a [fail.ErrUsage] error if the durations of an election are invalid.
//
// As in Kubernetes, the lease duration must exceed the renew deadline, and the renew deadline must exceed the retry period
// with jitter. In addition, the lease must last at least one retry period beyond the renew deadline, so that the work of a
// term can stop. etcd needs a lease of whole seconds.
func Check(lease, renew, retry time.Duration) error {
	switch {
	case retry <= 0:
		return fail.Usagef("the retry period must be positive, got %s", retry)
	case lease%time.Second != 0:
		return fail.Usagef("the lease duration must be a whole number of seconds, got %s", lease)
	case lease <= renew:
		return fail.Usagef("the lease duration (%s) must be longer than the renew deadline (%s)", lease, renew)
	case lease-renew < retry:
		return fail.Usagef(
			"the lease duration (%s) must exceed the renew deadline (%s) by at least the retry period (%s), so that jobs have time to stop",
			lease, renew, retry)
	case renew <= time.Duration(jitterFactor*float64(retry)):
		return fail.Usagef("the renew deadline (%s) must be longer than %g times the retry period (%s)", renew, jitterFactor, retry)
	}
	return nil
}
