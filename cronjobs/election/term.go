package election

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
)

// Reasons why an instance stops being the active one.
var (
	errReturned   = errors.New("its work is done")
	errHandover   = errors.New("another instance is preferred")
	errCannotWork = errors.New("this daemon cannot take backups, so it lets another daemon become active")
	errLocked     = errors.New("the election lock is available again, so the daemons are holding a normal election")
	errNotFirst   = errors.New("an etcd alarm is blocking the election, and the fallback rules no longer select this instance")
)

// serve runs one term (a period in which this instance is active) while holding the election lock, and then releases the
// lock. If the term ended in a handover, serve then sleeps so that another instance can take the lock first.
func (e *Elector) serve(ctx context.Context, lock Lock, lead func(context.Context, Term)) {
	why := e.waitForUnlockedTerms(ctx)
	if why == nil {
		why = e.term(ctx, lock, false, lead, e.waitForHandover)
	}
	e.release(ctx, lock)

	switch {
	case errors.Is(why, errHandover), errors.Is(why, errCannotWork):
		_ = timer.Sleep(ctx, 2*e.o.RetryPeriod)
	case errors.Is(why, errReturned):
		_ = timer.Sleep(ctx, e.o.RetryPeriod)
	}
}

// waitForUnlockedTerms waits until any instance that became active without the election lock has stopped. An instance may
// become active without the lock while an etcd alarm blocks locking. That instance checks in each retry period whether
// someone has taken the lock. If the checks fail, it stops after one lease duration.
//
// The wait is necessary even if etcd has no alarm now, because an alarm may have just ended. etcd cannot tell when an
// alarm ended, because its history has revisions but no timestamps.
func (e *Elector) waitForUnlockedTerms(ctx context.Context) error {
	if e.o.MayOverlap {
		return nil
	}

	e.noteLockTaken()
	return timer.Sleep(ctx, e.unlockedTermsEnd.Sub(e.o.Now()))
}

// noteLockTaken is called when some instance is seen to hold the election lock. During an earlier etcd alarm, another
// instance may have become active without the lock. No instance can do so once the lock is held. noteLockTaken records
// the time by which an instance that is still active without the lock must have stopped.
func (e *Elector) noteLockTaken() {
	if e.unlockedTermsEnd.IsZero() {
		e.unlockedTermsEnd = e.o.Now().Add(e.o.LeaseDuration)
	}
}

// termLease is an instance's time-limited permission to be active. It is normally the election [Lock]. While an etcd
// alarm blocks that lock, it is a [precedence].
type termLease interface {
	Held(d time.Duration) error
}

// term makes this instance active, calls lead, and returns the reason why the instance stopped being active. It cancels
// the context passed to lead when watch returns, or when the lease was not renewed within the renew deadline.
func (e *Elector) term(
	ctx context.Context, lease termLease, unlocked bool, lead func(context.Context, Term), watch func(context.Context) error,
) error {
	// The lease may already have run out, for example if the host was suspended.
	if err := lease.Held(e.stopMargin()); err != nil {
		return err
	}

	e.holder = e.o.Self
	e.setActive(e.o.Self)
	defer e.setActive("")
	e.o.Log.Info("this instance is active", "unlocked", unlocked)

	ctx, end := context.WithCancelCause(ctx)
	var guards sync.WaitGroup
	guards.Go(func() { end(e.catchPanic(func() error { return e.watchLease(ctx, lease) })) })
	guards.Go(func() { end(e.catchPanic(func() error { return watch(ctx) })) })
	// Log as soon as ctx is canceled, because the lead callback may take a while to return.
	guards.Go(func() {
		<-ctx.Done()
		e.o.Log.Info("this instance is no longer active", "why", context.Cause(ctx))
	})

	mayAct := func() error {
		// Check ctx as well as the lease. Canceling ctx ends this instance's time as the active one, but the lease can
		// stay valid until the lead callback returns.
		if ctx.Err() != nil {
			return fmt.Errorf("this instance is no longer active: %w", context.Cause(ctx))
		}
		return lease.Held(e.stopMargin())
	}
	err := e.catchPanic(func() error {
		lead(ctx, Term{Unlocked: unlocked, MayAct: mayAct})
		return nil
	})
	if err != nil {
		end(fmt.Errorf("%w: %w", errReturned, err))
	}

	end(errReturned)
	guards.Wait()
	return context.Cause(ctx)
}

// watchLease polls the lease that lets this instance be active. It returns an error just before the deadline for renewing
// the lease passes. Between polls, it sleeps only for as long as the lease is known to stay valid.
func (e *Elector) watchLease(ctx context.Context, lease termLease) error {
	for {
		err := lease.Held(e.stopMargin() + e.o.RetryPeriod)
		step := e.o.RetryPeriod
		if err != nil {
			step /= 10 // the deadline is near, so check more often
			err = lease.Held(e.stopMargin() + step)
		}
		if err != nil {
			return err
		}

		if err := timer.Sleep(ctx, step); err != nil {
			return err
		}
	}
}

// waitForHandover blocks until this instance should hand the cluster over to another running instance. That is the case if
// [Prefer] selects another instance, or if this instance cannot do its work and another instance is running.
//
// Prefer must select the same instance twice, a lease duration apart, so that a short-lived instance causes no handover.
// waitForHandover also waits until this instance is idle and no etcd alarm blocks the election lock.
func (e *Elector) waitForHandover(ctx context.Context) error {
	before := e.o.Self
	for {
		if err := e.sleepWhileAbleToWork(ctx, e.o.LeaseDuration); err != nil {
			return err
		}

		a, err := e.attendance(ctx)
		if err != nil || a.Alarmed || !e.o.Idle() {
			continue
		}
		if !e.o.Fit() && a.hasOthers(e.o.Self) {
			return errCannotWork
		}

		preferred := Prefer(e.o.Cluster, a.names(e.o.Self, ""))
		if preferred != e.o.Self && preferred == before && !e.o.Stays() {
			return errHandover
		}
		before = preferred
	}
}

// sleepWhileAbleToWork sleeps for the given duration. It checks once per retry period whether this instance can still do its work,
// and returns early if not.
func (e *Elector) sleepWhileAbleToWork(ctx context.Context, d time.Duration) error {
	for ; d > 0; d -= e.o.RetryPeriod {
		if err := timer.Sleep(ctx, min(d, e.o.RetryPeriod)); err != nil || !e.o.Fit() {
			return err
		}
	}
	return nil
}
