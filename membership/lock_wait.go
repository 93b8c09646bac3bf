package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdha/etcdha/internal/timer"
)

// WaitLock is like [EtcdClient.LockAt], but waits until the lock is free or ctx ends. It has no timeout: a holder may
// work for minutes, and a crashed holder's lock expires. Before each new attempt, it calls wait with the current
// holder.
//
// The lock is kept until it is released, even after ctx has ended, because the caller may have to undo its work.
func (c *EtcdClient) WaitLock(ctx context.Context, o LockOptions, wait func(*LockedError)) (Lock, error) {
	for failures := 0; ; {
		lock, err := c.LockAt(context.WithoutCancel(ctx), o)
		if err == nil {
			return lock, nil
		}

		locked, other := errors.AsType[*LockedError](err)
		if other {
			wait(locked)
		} else {
			failures++
		}
		if failures >= lockAttempts || ctx.Err() != nil || errors.Is(err, ErrAlarmed) {
			return nil, fmt.Errorf("lock %s: %w", o.Key, err)
		}

		if timer.Sleep(ctx, retryInterval) != nil {
			return nil, fmt.Errorf("lock %s: %w", o.Key, err) // report the lock error, which says more than the timeout
		}
	}
}
