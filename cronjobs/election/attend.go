package election

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// attended is this instance's entry on the attendance list.
type attended struct {
	mu    sync.Mutex
	lock  Lock // nil: it has no entry
	since time.Time
}

// entry returns this instance's entry on the list, or nil if other instances may not have seen it yet. An
// instance that acts without an entry reads the list each retry period, and stops after a lease duration if it
// cannot. So an entry counts when it is older than a lease duration. It also has to remain valid for some
// time, or a term would end at once.
func (e *Elector) entry() Lock {
	a := &e.attended
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.lock == nil || a.lock.Held(e.spare()+e.o.RetryPeriod) != nil || e.o.Now().Sub(a.since) < e.o.LeaseDuration {
		return nil
	}
	return a.lock
}

func (a *attended) set(lock Lock, since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lock, a.since = lock, since
}

// attend keeps this instance on the list until ctx ends. It does not log its errors, since taking the lock fails
// for the same reasons. An entry of the same name may be left from the process before this one, and then
// expires. If it stays, another instance has the same name.
func (e *Elector) attend(ctx context.Context) {
	var refused time.Time
	for ctx.Err() == nil {
		if e.standsAside(ctx) {
			_ = timer.Sleep(ctx, e.o.RetryPeriod)
			continue
		}
		lock, err := e.o.Registry.Attend(ctx)
		if _, taken := errors.AsType[*TakenError](err); !taken {
			refused = time.Time{}
			e.namesakes.over()
		} else if refused.IsZero() {
			refused = e.o.Now()
		}
		// A new leader of etcd extends each lease by its full duration.
		if !refused.IsZero() && e.o.Now().Sub(refused) > 2*e.o.LeaseDuration {
			e.namesakes.began(fail.WithHint(fmt.Errorf("another instance has the name %s", e.o.Self),
				"give each instance its own name with --instance"))
		}
		if err != nil {
			_ = timer.Sleep(ctx, e.o.RetryPeriod)
			continue
		}
		e.attended.set(lock, e.o.Now())
		for lock.Held(0) == nil && !e.standsAside(ctx) && timer.Sleep(ctx, e.o.RetryPeriod) == nil {
		}
		e.attended.set(nil, time.Time{})
		_ = timer.Sleep(ctx, e.spare()) // what this instance has begun ends before others see that the entry is gone
		e.release(ctx, lock)
	}
}

// standsAside reports whether this instance should leave the list, since it is cut off, or not fit and there are others. Under
// an alarm it stays, because the list cannot be changed then.
func (e *Elector) standsAside(ctx context.Context) bool {
	if e.o.Fit() {
		return false
	}
	a, err := e.o.Registry.Attending(ctx)
	if err != nil || a.Alarmed {
		return false
	}
	return e.o.CutOff() || a.others(e.o.Self)
}

// release releases a lock, also if ctx has ended. It gives up when the lease would be over: then the
// lock expires.
func (e *Elector) release(ctx context.Context, lock Lock) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.spare())
	defer cancel()
	if err := e.contained(func() error { return lock.Release(ctx) }); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		e.o.Log.Debug("cannot release a lock", "why", err)
	}
}

// spare returns the time between the end of a term and the end of its lease.
func (e *Elector) spare() time.Duration { return e.o.LeaseDuration - e.o.RenewDeadline }
