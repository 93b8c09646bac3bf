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
	o         Options
	trouble   trouble // with the lock; attendance mostly fails for the same reason
	namesakes trouble // another instance has the same name
	attended  attended

	mu     sync.Mutex
	active string

	// Used only by the goroutine of Run:
	holder string    // the instance that last had the lock
	seen   time.Time // when that was seen
	left   string    // the instance that acts under the current alarm
	// calm is when every other instance that acted without a lock has stopped, since it must have noticed
	// the lock by then. Zero: not known, as at the start and under an alarm. During a term, only the watch
	// function uses it.
	calm time.Time
}

// New returns an elector. [Check] has to accept the durations.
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
		trouble: trouble{log: o.Log, now: o.Now, level: slog.LevelWarn,
			what: "cannot take part in electing the active daemon", end: "rejoined the election"},
		namesakes: trouble{log: o.Log, now: o.Now, level: slog.LevelError, what: "another instance has the same name",
			end: "the instance name conflict is resolved"}}
}

// Trouble returns why this instance cannot take part, and since when. The error is nil if it can, and may
// have a hint (internal/fail).
func (e *Elector) Trouble() (since time.Time, err error) {
	if since, err = e.namesakes.get(); err != nil {
		return since, err
	}
	return e.trouble.get()
}

// Term is the time for which an instance is active.
type Term struct {
	// Unlocked reports that the term has no lock because of an alarm. Then only backups are taken.
	Unlocked bool
	// MayAct returns an error unless this instance remains active for at least the lease duration minus
	// the renew deadline. Call it before each step that cannot be undone; the step must not take longer
	// than that. After the end of the term's context, MayAct always returns an error. It may be called
	// concurrently, also after lead has returned.
	//
	// One step may take longer: a store may still complete a manifest some seconds after it was sent, and
	// the manifest is not removed then (storage.Lasting). The next active instance may not see that
	// backup yet, and take another one for the same slot. Both backups are complete.
	MayAct func() error
}

// Run takes part in the election until ctx ends. It calls lead for each term, with a context that ends with the
// term, and releases the lock when lead has returned. If lead returns early, the term ends. Run is called once.
func (e *Elector) Run(ctx context.Context, lead func(context.Context, Term)) {
	if r, ok := e.o.Registry.(io.Closer); ok {
		defer func() { _ = r.Close() }() // what is left there expires
	}
	// Attendance ends last: until then, no other instance may act without a lock.
	attending, leave := context.WithCancel(context.WithoutCancel(ctx))
	var attendance sync.WaitGroup
	attendance.Go(func() {
		for e.contained(func() error { e.attend(attending); return nil }) != nil {
			_ = timer.Sleep(attending, e.o.LeaseDuration)
		}
	})
	defer attendance.Wait()
	defer leave()

	for ctx.Err() == nil {
		err := e.contained(func() error {
			e.letPreferred(ctx)
			lock, err := e.o.Registry.Lead(ctx)
			e.campaigned(ctx, lock, err, lead)
			return nil
		})
		if err != nil {
			e.failed(ctx, err)
		}
	}
}

// contained calls f and returns a panic as an error, so that the election continues.
func (e *Elector) contained(f func() error) (err error) {
	defer fail.Recover(e.o.Log, &err)
	return f()
}

// campaigned handles the result of an attempt to take the lock. It returns when it is time for another
// attempt.
func (e *Elector) campaigned(ctx context.Context, lock Lock, err error, lead func(context.Context, Term)) {
	taken, isTaken := errors.AsType[*TakenError](err)
	switch {
	case ctx.Err() != nil && lock != nil:
		e.release(ctx, lock)
	case ctx.Err() != nil:
	case err == nil:
		e.trouble.over()
		e.leave("")
		e.serve(ctx, lock, lead)
	case isTaken:
		e.trouble.over()
		e.leave("")
		e.locked() // the new holder waits for that as well
		e.holder, e.seen = taken.Who, e.o.Now()
		e.setActive(taken.Who)
		e.o.Taken(taken.Who)
		if err := e.o.Registry.Freed(ctx); err != nil {
			e.failed(ctx, err)
		}
	case errors.Is(err, ErrAlarmed):
		e.o.Alarmed()
		e.alarmed(ctx, lead)
	default:
		e.failed(ctx, err)
	}
}

func (e *Elector) failed(ctx context.Context, err error) {
	if ctx.Err() == nil {
		e.trouble.began(err)
		if e.o.Now().Sub(e.seen) >= e.o.LeaseDuration {
			e.setActive("") // the lease of that instance may have ended
		}
		_ = timer.Sleep(ctx, e.o.RetryPeriod)
	}
}

// letPreferred waits half a retry period if the cluster prefers another instance, so that this one gets the lock
// first. The last holder of the lock does not count: it is dead or has released the lock, but may still be on the
// list. A whole retry period would delay the takeover for too long if the preferred instance is dead as well. An instance that
// is not fit waits until all others had their turn.
func (e *Elector) letPreferred(ctx context.Context) {
	a, err := e.attendance(ctx)
	switch names := a.names(e.o.Self, e.holder); {
	case err != nil:
	case len(names) > 1 && !e.o.Fit():
		_ = timer.Sleep(ctx, 2*e.o.RetryPeriod)
	case Prefer(e.o.Cluster, names) != e.o.Self:
		_ = timer.Sleep(ctx, e.o.RetryPeriod/2)
	}
}

// attendance reads the attendance list. If there is an alarm, another instance may act without a lock, so that
// the next term has to wait for it.
func (e *Elector) attendance(ctx context.Context) (Attendance, error) {
	a, err := e.o.Registry.Attending(ctx)
	if err == nil && a.Alarmed {
		e.calm = time.Time{}
	}
	return a, err
}

// Active returns the name of the active instance. It is "" if that is not known, or was last seen longer
// than a lease duration ago.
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
