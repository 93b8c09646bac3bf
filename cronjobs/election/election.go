// Package election decides which of several instances is active for a cluster.
//
// At most one instance has the lock. It knows by the monotonic clock how long the lock is still valid.
// If it could not renew the lock for the renew deadline, it ends its term. The rest of the lease is
// time to stop its work. Work that takes longer can do nothing irrevocable: [Term.MayAct] returns an
// error after the end of a term, whatever ended it. The lock is released only when the work of the term has
// stopped, or expires if it cannot be renewed until then.
//
// Each cluster has its own election. To spread a fleet over its instances, each cluster prefers one of the
// attending instances (rendezvous hashing of the names). An active instance hands over to the preferred one
// when it is idle. An instance that is not fit leaves the attendance list, and hands over to any other.
//
// While an alarm allows no lock, one instance acts without a lock; see [Acts]. It notices within a retry
// period that an instance has the lock again. If it cannot read the lock, it stops as at the end of a
// lease. For this reason, an instance that gets the lock waits until a lease duration has passed since it first
// saw the lock taken. It waits again after each start, and after each alarm that it has seen. It does not
// wait for an alarm that began and ended between two of its requests.
package election

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// Defaults, equal to those of Kubernetes' leader election.
const (
	DefaultLeaseDuration = 15 * time.Second
	DefaultRenewDeadline = 10 * time.Second
	DefaultRetryPeriod   = 2 * time.Second
)

// Registry gives one instance access to the lock and the attendance list of a cluster, which are kept in its
// etcd. Its methods may be called concurrently. An [Elector] closes a Registry that is an io.Closer.
type Registry interface {
	// Lead takes the lock if it is free. It returns a [*TakenError] if another instance has the lock, and
	// [ErrAlarmed] if no instance has it and an alarm forbids a new one. The lock outlives ctx.
	Lead(ctx context.Context) (Lock, error)
	// Attend adds this instance to the list for as long as the returned lock is renewed. The lock outlives
	// ctx. It is lost if the host gets another member than the entry names, unless an alarm forbids a new
	// entry. Attend returns a [*TakenError] if the list has an entry of the same name.
	Attend(ctx context.Context) (Lock, error)
	// Attending returns the current list, read from a quorum.
	Attending(ctx context.Context) (Attendance, error)
	// Freed waits until no instance, or another one than before, has the lock. It notices that within half a retry
	// period, so that the preferred instance is not too late. It returns an error if ctx ends, or if the lock cannot
	// be read any more.
	Freed(ctx context.Context) error
}

// Lock is a key with a lease, renewed until it is released.
type Lock interface {
	// Held returns an error unless the lease is valid for at least d more.
	Held(d time.Duration) error
	// Release releases the lock. After that, Held returns an error. If Release fails, the lock expires
	// with its lease.
	Release(ctx context.Context) error
}

// Instance is one of several daemons with the same configuration.
type Instance struct {
	Name   string // unique among all instances
	Member uint64 // id of the member on its host, 0: none
}

// Attendance is the attendance list, and the facts that decide who acts without a lock.
type Attendance struct {
	Active    string // the instance that has the lock, "" if none has
	Instances []Instance
	Voters    []uint64 // ids of the members that vote
	// Self is this instance, whether or not it is on the list. It is nil until the id of the member
	// on its host is known.
	Self    *Instance
	Alarmed bool // an alarm forbids a new lock
}

// ErrAlarmed means that an alarm forbids every lock.
var ErrAlarmed = errors.New("an etcd alarm is blocking the election lock, which decides which etcdha instance runs the jobs")

// OnceSuffix ends the names of instances that exist for one run only. No cluster prefers them, so
// no active instance hands over to them.
const OnceSuffix = "/once"

// TakenError names the instance that has the lock, or the entry on the list.
type TakenError struct {
	Who string
}

func (e *TakenError) Error() string { return e.Who + " is active" }

// Options configure an [Elector]. Fit, CutOff, Due, Taken, Alarmed and the durations are optional.
type Options struct {
	Cluster  string
	Self     string // name of this instance
	Registry Registry
	// Idle reports that a handover would interrupt nothing. It is called while lead runs.
	Idle func() bool
	// Fit reports that this instance can do its work. An instance that is not fit leaves the cluster to the
	// others, if there are any. Default: always true.
	Fit func() bool
	// CutOff reports that an instance that is not fit can do nothing at all. It then leaves the attendance list even as the last
	// one, so that no instance hands over to it. Default: always false.
	CutOff func() bool
	// Due returns how many instances, one after the other, had enough time to take the backup that is due and that
	// none has taken. Default: always 0.
	Due func() int
	// Taken is called each time that another instance is seen to have the lock, or to act without one under an
	// alarm. May be nil.
	Taken func(who string)
	// Alarmed is called each time that the lock is free, and an alarm forbids it. May be nil.
	Alarmed func()

	// See [Check] for valid durations. LeaseDuration is also that of the registry's locks.
	LeaseDuration, RenewDeadline, RetryPeriod time.Duration

	// Now has to be monotonic, as time.Now is.
	Now func() time.Time
	Log *slog.Logger
}

// jitterFactor is the largest factor by which Kubernetes' components extend a retry period. The renew
// deadline has to be longer than that.
const jitterFactor = 1.2

// Check returns an error of the kind [fail.ErrUsage] for invalid durations. As in Kubernetes, the lease
// duration has to exceed the renew deadline, and that has to exceed the retry period with jitter. In addition,
// the time between the renew deadline and the end of the lease has to be at least a retry period, to stop the
// work of the term. etcd needs a lease of whole seconds.
func Check(lease, renew, retry time.Duration) error {
	switch {
	case retry <= 0:
		return fail.Usagef("the retry period must be positive, got %s", retry)
	case lease%time.Second != 0:
		return fail.Usagef("the lease duration must be a whole number of seconds, got %s", lease)
	case lease <= renew:
		return fail.Usagef("the lease duration (%s) must be longer than the renew deadline (%s)", lease, renew)
	case lease-renew < retry:
		return fail.Usagef("the lease duration (%s) must exceed the renew deadline (%s) by at least the retry period (%s), so that "+
			"jobs have time to stop", lease, renew, retry)
	case renew <= time.Duration(jitterFactor*float64(retry)):
		return fail.Usagef("the renew deadline (%s) must be longer than %g times the retry period (%s)", renew, jitterFactor, retry)
	}
	return nil
}
