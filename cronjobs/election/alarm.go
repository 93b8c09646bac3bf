package election

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
)

// errOutdated ends a term without a lock when the attendance list could not be read for too long.
var errOutdated = errors.New("this daemon cannot be sure that it should stay active, because its list of running daemons is out of date")

// precedence takes the place of the lock in a term without one: the attendance list said that this instance
// comes first. It is valid for a lease duration, like a lock. If this instance has an entry on the list, that has
// to be valid as well, since the other instances rely on it.
type precedence struct {
	now   func() time.Time
	lease time.Duration
	entry Lock // nil: the list is empty

	mu   sync.Mutex
	seen time.Time
}

// Held implements [holds]. It also checks the wall clock, since the monotonic clock stops while a host sleeps.
func (p *precedence) Held(d time.Duration) error {
	if p.entry != nil {
		if err := p.entry.Held(d); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	if age := max(now.Sub(p.seen), now.Round(0).Sub(p.seen.Round(0))); p.lease-age <= d {
		return fmt.Errorf("%w: the list was last read %s ago", errOutdated, age.Round(time.Second/10))
	}
	return nil
}

func (p *precedence) confirm(at time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = at
}

// alarmed waits while an alarm forbids a lock and no instance has one. It returns when this instance
// has acted without a lock, or when there is a reason to try for the lock again.
func (e *Elector) alarmed(ctx context.Context, lead func(context.Context, Term)) {
	for {
		began := e.o.Now()
		e.calm = time.Time{}
		entry := e.entry()
		a, err := e.o.Registry.Attending(ctx)
		if err != nil {
			e.failed(ctx, err)
			return
		}
		if Acts(a, entry != nil, e.o.Due()) {
			e.leave("")
			e.unlocked(ctx, &precedence{now: e.o.Now, lease: e.o.LeaseDuration, entry: entry, seen: began}, lead)
			return
		}
		if a.Active == "" && a.Alarmed {
			e.setActive(a.actor())
			if a.actor() != "" && a.actor() != e.o.Self {
				e.o.Taken(a.actor())
			}
			e.leave(a.leftTo())
		}
		if timer.Sleep(ctx, e.o.RetryPeriod) != nil || a.Active != "" || !a.Alarmed {
			return
		}
	}
}

// leave sets which instance acts instead of this one under an alarm, and logs a change.
func (e *Elector) leave(who string) {
	e.trouble.forget()
	if who != "" && who != e.left {
		e.o.Log.Warn("this daemon is not taking backups: an etcd alarm is blocking the election lock, "+
			"and another daemon has priority during an alarm", "instance", who)
	}
	e.left = who
}

// unlocked is active without a lock, until a lock is possible or another instance comes first.
func (e *Elector) unlocked(ctx context.Context, p *precedence, lead func(context.Context, Term)) {
	var lock Lock
	why := e.term(ctx, p, true, lead, func(ctx context.Context) (err error) {
		lock, err = e.stayFirst(ctx, p)
		return err
	})
	switch {
	case errors.Is(why, errLocked):
		if p.entry != nil {
			e.calm = e.o.Now() // only this instance acted; without an entry, another one may have acted as well
		}
		e.serve(ctx, lock, lead)
	case lock != nil: // the term ended before the lock was taken
		e.release(ctx, lock)
	case errors.Is(why, errReturned):
		_ = timer.Sleep(ctx, e.o.RetryPeriod)
	}
}

// stayFirst checks in each retry period whether this instance still is the one that acts without a lock. It
// returns the lock as soon as that can be taken, and always an error, which says why the term ends.
func (e *Elector) stayFirst(ctx context.Context, p *precedence) (Lock, error) {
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
			continue // the last answer is valid until the renew deadline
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
