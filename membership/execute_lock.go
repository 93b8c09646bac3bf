package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// lockAttempts is how many times taking the lock may fail with an unspecific error, for example during an election.
const lockAttempts = 3

// ensureLock takes the lock, or takes it again if it may have expired. If another operator holds the lock, it waits up
// to [LockWait], in case that operator has crashed.
//
// If an alarm prevents locking, it returns nil without holding the lock. [run.take] then checks whether the step needs the lock.
func (r *run) ensureLock(ctx context.Context, next Step) error {
	if r.lock != nil && r.lock.Held(changeTimeout) == nil {
		return nil
	}
	r.unlock(ctx)

	failures := 0
	for began := r.Now(); ; {
		lock, err := r.Client.Lock(ctx, r.memberEndpoints(), r.Who)
		if err == nil {
			r.lock = lock
			return nil
		}

		locked, other := errors.AsType[*LockedError](err)
		if !other {
			failures++
		}
		switch {
		case errors.Is(err, ErrAlarmed):
			return nil
		case ctx.Err() != nil, failures >= lockAttempts:
			return fmt.Errorf("lock the membership: %w", err)
		case other && r.Now().Sub(began) >= LockWait:
			return fail.WithHint(fmt.Errorf("lock the membership: %w", err), "repeat the command when the other operation has finished")
		case other:
			r.Reporter.Waiting(next, advice.Prose(locked.Error()))
		}

		if err := r.Sleep(ctx, retryInterval); err != nil {
			return fmt.Errorf("lock the membership: %w", err)
		}
	}
}

// unlock releases the lock, even if ctx has ended. If that fails, the lock expires with its
// lease.
func (r *run) unlock(ctx context.Context) {
	if r.lock == nil {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()

	_ = r.lock.Release(ctx)
	r.lock = nil
}
