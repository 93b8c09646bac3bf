package election

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// Elector takes part in the election of one cluster.
type Elector struct {
	o Options
	// lockFailure tracks errors in taking the lock. Errors in joining the list of running instances are not tracked separately,
	// because they usually have the same cause.
	lockFailure  lastingError
	nameConflict lastingError // set while another instance has the same name
	listEntry    listEntry

	mu     sync.Mutex
	active string

	// The remaining fields are used only by the goroutine of Run.
	holder     string
	seen       time.Time // when another instance was last seen to hold the lock
	deferredTo string    // the other instance that takes the backups during the current alarm

	// unlockedTermsEnd matters after an etcd alarm, during which instances may be active without the election lock. It is the
	// time by which all such instances must have stopped, because they have had time to see that the lock is held again. It is
	// zero if unknown, as at startup and during an alarm. While this instance is active, only the watch callback of
	// [Elector.term] uses this field.
	unlockedTermsEnd time.Time
}

// New returns an elector. The durations in the options must pass [Check].
func New(o Options) *Elector {
	if o.LeaseDuration == 0 {
		o.LeaseDuration = DefaultLeaseDuration
	}
	if o.RenewDeadline == 0 {
		o.RenewDeadline = DefaultRenewDeadline
	}
	if o.RetryPeriod == 0 {
		o.RetryPeriod = DefaultRetryPeriod
	}

	if o.Fit == nil {
		o.Fit = func() bool { return true }
	}
	if o.CutOff == nil {
		o.CutOff = func() bool { return false }
	}
	if o.Stays == nil {
		o.Stays = func() bool { return false }
	}
	if o.Due == nil {
		o.Due = func() int { return 0 }
	}
	if o.Taken == nil {
		o.Taken = func(string) {}
	}
	if o.Alarmed == nil {
		o.Alarmed = func() {}
	}

	o.Log = o.Log.With("cluster", o.Cluster)
	return &Elector{o: o,
		lockFailure: lastingError{log: o.Log, now: o.Now, level: slog.LevelWarn,
			startMessage: "cannot take part in electing the active daemon", endMessage: "rejoined the election"},
		nameConflict: lastingError{log: o.Log, now: o.Now, level: slog.LevelError, startMessage: "another instance has the same name",
			endMessage: "the instance name conflict is resolved"}}
}

// Trouble returns the error that keeps this instance out of the election, and the time when the failure began. The error is
// nil if the instance takes part. It may carry a hint (see internal/fail).
func (e *Elector) Trouble() (since time.Time, err error) {
	if since, err = e.nameConflict.get(); err != nil {
		return since, err
	}
	return e.lockFailure.get()
}

// Term is a period in which an instance is active.
type Term struct {
	// Unlocked is true if the instance is active without the election lock, because an etcd alarm blocks the lock. The instance
	// then only takes backups.
	Unlocked bool

	// MayAct returns nil if this instance is sure to stay active for at least LeaseDuration minus RenewDeadline. Call it before
	// each step that cannot be undone, and finish the step within that time. Once the term's context has ended, MayAct always
	// returns an error. It may be called concurrently, even after the callback of [Elector.Run] has returned.
	//
	// One step may exceed that time: the upload of a backup's manifest. A store may complete the upload some seconds after it
	// was sent, and the manifest is then not removed (see storage.Lasting). The next active instance may not see that backup
	// yet, and may take a second backup for the same scheduled time. Both backups are complete.
	MayAct func() error
}

// Run takes part in the election until ctx ends. Each time this instance becomes active, Run calls lead with a context that
// ends when the instance must stop. Run releases the lock after lead has returned. If lead returns early, the instance stops
// being active. Run must be called only once.
func (e *Elector) Run(ctx context.Context, lead func(context.Context, Term)) {
	if r, ok := e.o.Registry.(io.Closer); ok {
		// Ignore the error. If Close leaves keys behind in etcd, they expire with their leases.
		defer func() { _ = r.Close() }()
	}

	// Stay on the list of running instances until all other work has stopped, even after ctx ends. During an etcd alarm, this
	// instance's entry keeps other instances from becoming active without the lock.
	attending, leave := context.WithCancel(context.WithoutCancel(ctx))
	var attendance sync.WaitGroup
	attendance.Go(func() {
		for {
			err := e.catchPanic(func() error {
				e.attend(attending)
				return nil
			})
			if err == nil {
				return
			}
			_ = timer.Sleep(attending, e.o.LeaseDuration)
		}
	})
	defer attendance.Wait()
	defer leave()

	for ctx.Err() == nil {
		err := e.catchPanic(func() error {
			e.waitForPreferred(ctx)
			lock, err := e.o.Registry.Lead(ctx)
			e.handleLockResult(ctx, lock, err, lead)
			return nil
		})
		if err != nil {
			e.backOff(ctx, err)
		}
	}
}

// catchPanic calls f and returns a panic as an error, so that the election continues.
func (e *Elector) catchPanic(f func() error) (err error) {
	defer fail.Recover(e.o.Log, &err)
	return f()
}

// handleLockResult handles the result of an attempt to take the lock. It returns when it is time for another
// attempt.
func (e *Elector) handleLockResult(ctx context.Context, lock Lock, err error, lead func(context.Context, Term)) {
	taken, isTaken := errors.AsType[*TakenError](err)
	switch {
	case ctx.Err() != nil && lock != nil:
		e.release(ctx, lock)
	case ctx.Err() != nil:
	case err == nil:
		e.lockFailure.resolve()
		e.deferTo("")
		e.serve(ctx, lock, lead)
	case isTaken:
		e.lockFailure.resolve()
		e.deferTo("")
		// Another instance now holds the lock. Any instance that was active without the lock, during an etcd alarm, must
		// therefore stop within a lease duration. A lock holder may not start work before then. Remember that time, because
		// this instance may be the next holder.
		e.noteLockTaken()
		e.holder = taken.Who
		e.seen = e.o.Now()
		e.setActive(taken.Who)
		e.o.Taken(taken.Who)
		if err := e.o.Registry.Freed(ctx); err != nil {
			e.backOff(ctx, err)
		}
	case errors.Is(err, ErrAlarmed):
		e.o.Alarmed()
		e.waitDuringAlarm(ctx, lead)
	default:
		e.backOff(ctx, err)
	}
}

// backOff records an error of the election and waits for one retry period. It does nothing if ctx has ended.
func (e *Elector) backOff(ctx context.Context, err error) {
	if ctx.Err() == nil {
		e.lockFailure.set(err)
		if e.o.Now().Sub(e.seen) >= e.o.LeaseDuration {
			e.setActive("") // the lease of the last known holder may have expired
		}
		_ = timer.Sleep(ctx, e.o.RetryPeriod)
	}
}

// waitForPreferred delays this instance's attempt to take a free lock, so that the instance that [Prefer] selects gets the lock
// first. The delay is half a retry period. A whole period would delay the takeover too long if the preferred instance is dead.
//
// The last holder of the lock is excluded from the selection. It has died or released the lock, but may still be listed as
// running.
//
// An instance that cannot do its work waits longer, so that all other instances can try first.
func (e *Elector) waitForPreferred(ctx context.Context) {
	a, err := e.attendance(ctx)
	names := a.names(e.o.Self, e.holder)
	switch {
	case err != nil:
	case len(names) > 1 && !e.o.Fit():
		_ = timer.Sleep(ctx, 2*e.o.RetryPeriod)
	case Prefer(e.o.Cluster, names) != e.o.Self:
		_ = timer.Sleep(ctx, e.o.RetryPeriod/2)
	}
}

// attendance reads the list of running instances. If the result shows an etcd alarm, another instance may be active without the
// lock. In that case, attendance resets e.unlockedTermsEnd. The next time this instance takes the lock, it then waits for the
// other instance to stop before it starts work.
func (e *Elector) attendance(ctx context.Context) (Attendance, error) {
	a, err := e.o.Registry.Attending(ctx)
	if err == nil && a.Alarmed {
		e.unlockedTermsEnd = time.Time{}
	}
	return a, err
}

// Active returns the name of the active instance. It returns "" if that instance is unknown or was last seen more than a lease
// duration ago.
func (e *Elector) Active() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.active
}

func (e *Elector) setActive(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.active = name
}
