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

// listEntry is this instance's entry on the list of running instances, which is kept in etcd.
type listEntry struct {
	mu    sync.Mutex
	lock  Lock // nil while this instance is not on the list
	since time.Time
}

// entry returns this instance's entry on the attendance list (the list of running instances), or nil if the entry cannot be
// relied on.
//
// The entry must be at least one lease duration old. Before the entry was written, another instance may have found the list
// empty and become active without the lock. After a lease duration, that instance has either seen the entry or stopped.
//
// The entry's lease must also have some time left. Otherwise, this instance would have to stop as soon as it became active.
func (e *Elector) entry() Lock {
	a := &e.listEntry
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.lock == nil || a.lock.Held(e.stopMargin()+e.o.RetryPeriod) != nil || e.o.Now().Sub(a.since) < e.o.LeaseDuration {
		return nil
	}
	return a.lock
}

func (a *listEntry) set(lock Lock, since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lock = lock
	a.since = since
}

// attend keeps this instance on the list of running instances until ctx ends. It does not log failed requests, because the
// attempts to take the election lock fail for the same reasons and are logged.
//
// An earlier process may have left an entry with this instance's name. Such an entry soon expires. If the entry does not
// expire, attend reports that another running instance has the same name.
func (e *Elector) attend(ctx context.Context) {
	var refused time.Time
	for ctx.Err() == nil {
		if e.shouldLeaveList(ctx) {
			_ = timer.Sleep(ctx, e.o.RetryPeriod)
			continue
		}

		lock, err := e.o.Registry.Attend(ctx)
		if _, taken := errors.AsType[*TakenError](err); !taken {
			refused = time.Time{}
			e.nameConflict.resolve()
		} else if refused.IsZero() {
			refused = e.o.Now()
		}

		// The entry that has this instance's name may be left over from an earlier process, so let it expire before reporting a
		// conflict. Wait for two lease durations instead of one, because etcd resets the expiry of all leases when it elects a
		// new leader.
		if !refused.IsZero() && e.o.Now().Sub(refused) > 2*e.o.LeaseDuration {
			e.nameConflict.set(fail.WithHint(fmt.Errorf("another instance has the name %s", e.o.Self),
				"give each instance its own name with --instance"))
		}
		if err != nil {
			_ = timer.Sleep(ctx, e.o.RetryPeriod)
			continue
		}

		// Stay on the list until the entry is lost, this instance should leave, or ctx ends.
		e.listEntry.set(lock, e.o.Now())
		for lock.Held(0) == nil && !e.shouldLeaveList(ctx) {
			if err := timer.Sleep(ctx, e.o.RetryPeriod); err != nil {
				break
			}
		}

		// Leave the list of running instances in two steps. First tell the rest of this process that the entry is gone, and
		// pause. Then remove the entry from etcd. Work that was allowed only because of the entry can thus end before other
		// instances see the removal.
		e.listEntry.set(nil, time.Time{})
		_ = timer.Sleep(ctx, e.stopMargin())
		e.release(ctx, lock)
	}
}

// shouldLeaveList reports whether this instance should remove itself from the list of running instances. An instance that has
// trouble with its work ([Options.Fit]) leaves if another listed instance could take over. An instance that can do no work at
// all ([Options.CutOff]) leaves in any case. During an etcd alarm, no instance leaves, because the list cannot be changed then.
func (e *Elector) shouldLeaveList(ctx context.Context) bool {
	if e.o.Fit() {
		return false
	}

	a, err := e.o.Registry.Attending(ctx)
	if err != nil || a.Alarmed {
		return false
	}
	return e.o.CutOff() || a.hasOthers(e.o.Self)
}

// release releases a lock, even if ctx has ended. It gives up when the lease would expire anyway.
func (e *Elector) release(ctx context.Context, lock Lock) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), e.stopMargin())
	defer cancel()
	if err := e.catchPanic(func() error { return lock.Release(ctx) }); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		e.o.Log.Debug("cannot release a lock", "why", err)
	}
}

// stopMargin returns how long an instance has to stop its work after it gives up renewing a lease, before the lease expires.
func (e *Elector) stopMargin() time.Duration { return e.o.LeaseDuration - e.o.RenewDeadline }
