package election

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
)

// errOutdated stops an instance that is active without the election lock. It means that too much time has passed since the
// instance last read the list of running instances.
var errOutdated = errors.New("this daemon cannot be sure that it should stay active, because its list of running daemons is out of date")

// precedence is this instance's permission to be active while an etcd alarm blocks the election lock. [Acts] grants the
// permission, based on the attendance list (the list of running instances).
//
// Like a lock, the permission is valid for one lease duration. If this instance has an entry on the attendance list, the
// permission also ends when that entry expires, because the other instances rely on the entry.
type precedence struct {
	now   func() time.Time
	lease time.Duration
	entry Lock // this instance's entry on the list of running instances, or nil if that list is empty

	mu   sync.Mutex
	seen time.Time // when [Acts] last confirmed that this instance may be active
}

// Held implements [termLease]. It also checks the wall clock, since the monotonic clock stops while a host sleeps.
func (p *precedence) Held(d time.Duration) error {
	if p.entry != nil {
		if err := p.entry.Held(d); err != nil {
			return err
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.now()
	age := max(now.Sub(p.seen), now.Round(0).Sub(p.seen.Round(0)))
	if p.lease-age <= d {
		return fmt.Errorf("%w: the list was last read %s ago", errOutdated, age.Round(time.Second/10))
	}
	return nil
}

func (p *precedence) confirm(at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = at
}

// waitDuringAlarm is called while an etcd alarm blocks the election lock and no instance holds the lock. It waits until [Acts]
// allows this instance to be active without the lock, and then calls lead. It returns when this instance has stopped being
// active, or earlier if the caller should try to take the lock again.
func (e *Elector) waitDuringAlarm(ctx context.Context, lead func(context.Context, Term)) {
	for {
		began := e.o.Now()
		e.unlockedTermsEnd = time.Time{}
		entry := e.entry()
		a, err := e.o.Registry.Attending(ctx)
		if err != nil {
			e.backOff(ctx, err)
			return
		}

		if Acts(a, entry != nil, e.o.Due()) {
			e.deferTo("")
			e.serveUnlocked(ctx, &precedence{now: e.o.Now, lease: e.o.LeaseDuration, entry: entry, seen: began}, lead)
			return
		}

		if a.Active == "" && a.Alarmed {
			e.setActive(a.actor())
			if a.actor() != "" && a.actor() != e.o.Self {
				e.o.Taken(a.actor())
			}
			e.deferTo(a.describeActor())
		}

		if err := timer.Sleep(ctx, e.o.RetryPeriod); err != nil {
			return
		}
		if a.Active != "" || !a.Alarmed {
			return
		}
	}
}

// deferTo records which other instance takes the backups during an alarm, and logs each change. An empty name clears the record.
func (e *Elector) deferTo(who string) {
	e.lockFailure.forget()
	if who != "" && who != e.deferredTo {
		e.o.Log.Warn(
			"this daemon is not taking backups: an etcd alarm is blocking the election lock, and another daemon has priority during an alarm",
			"instance", who)
	}
	e.deferredTo = who
}

// serveUnlocked makes this instance active without the election lock, and calls lead. That state ends when the lock becomes
// available or another instance gets priority.
func (e *Elector) serveUnlocked(ctx context.Context, p *precedence, lead func(context.Context, Term)) {
	var lock Lock
	why := e.term(ctx, p, true, lead, func(ctx context.Context) (err error) {
		lock, err = e.watchPrecedence(ctx, p)
		return err
	})

	switch {
	case errors.Is(why, errLocked):
		if p.entry != nil {
			// This instance has just obtained the lock. A new lock holder normally waits for any instance that is active
			// without the lock to stop. That wait is unnecessary here: this instance was on the list of running instances while
			// it was active itself, which proves that no other instance was active.
			e.unlockedTermsEnd = e.o.Now()
		}
		e.serve(ctx, lock, lead)
	case lock != nil:
		// watchPrecedence obtained the lock, but this instance had already stopped being active, for example because of a
		// shutdown. The lock will not be used, so release it.
		e.release(ctx, lock)
	case errors.Is(why, errReturned):
		_ = timer.Sleep(ctx, e.o.RetryPeriod)
	}
}

// watchPrecedence checks once per retry period that this instance may still be active without the election lock. Each check
// also tries to take the lock. The returned error is never nil, and says why the period without the lock is over. If the reason
// is that the lock was obtained, the lock is returned too.
func (e *Elector) watchPrecedence(ctx context.Context, p *precedence) (Lock, error) {
	for {
		if err := timer.Sleep(ctx, e.o.RetryPeriod); err != nil {
			return nil, err
		}

		began := e.o.Now()
		lock, err := e.o.Registry.Lead(ctx)
		if err == nil && ctx.Err() != nil {
			e.release(ctx, lock)
			return nil, ctx.Err()
		}
		if err == nil {
			return lock, errLocked
		}
		if taken, is := errors.AsType[*TakenError](err); is {
			return nil, taken
		}
		if !errors.Is(err, ErrAlarmed) {
			// The request failed, so try again later. Meanwhile, this instance may stay active until RenewDeadline has passed
			// since the last successful check.
			continue
		}

		a, err := e.o.Registry.Attending(ctx)
		if err != nil {
			continue
		}
		if !Acts(a, p.entry != nil, e.o.Due()) {
			return nil, errNotFirst
		}
		p.confirm(began)
	}
}
