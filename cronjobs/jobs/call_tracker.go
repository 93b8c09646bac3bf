package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/storage"
)

// callTracker tracks the calls in progress to one store.
//
// A call can hang, for example on a mount whose server is gone. The caller abandons such a call, but its goroutine
// remains until the call returns. Meanwhile, new calls to the store are refused, so that hung calls do not pile up.
type callTracker struct {
	now         func() time.Time
	log         *slog.Logger
	grace       time.Duration // how long a call may continue after its context has ended
	idleTimeout time.Duration // time without progress after which a call is hung; 0 if the store has its own timeouts

	mu        sync.Mutex
	inFlight  map[*call]struct{}
	retriedAt time.Time // start of the last retry; see [callTracker.claimRetry]
	retries   int
}

// call is a store operation that has not returned yet.
type call struct {
	idle      *time.Timer // fires after too long without progress
	hungSince time.Time   // when the call began to hang; zero unless it was abandoned
}

func (c *callTracker) begin() *call {
	op := &call{idle: time.NewTimer(c.idleTimeout)}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inFlight[op] = struct{}{}
	return op
}

// finish removes a call that has returned.
func (c *callTracker) finish(op *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.inFlight, op)
	if c.hungSinceLocked().IsZero() {
		c.retries = 0
	}
}

// markHung marks a call as hanging. It returns false if the call has returned meanwhile.
func (c *callTracker) markHung(op *call, since time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	_, isRunning := c.inFlight[op]
	if isRunning {
		op.hungSince = since
	}
	return isRunning
}

// hungSince returns when the oldest hung call began to hang, or zero if no call is hung.
func (c *callTracker) hungSince() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hungSinceLocked()
}

// hungSinceLocked is like hungSince, but c.mu must be held.
func (c *callTracker) hungSinceLocked() (since time.Time) {
	for op := range c.inFlight {
		if !op.hungSince.IsZero() && (since.IsZero() || op.hungSince.Before(since)) {
			since = op.hungSince
		}
	}
	return since
}

// retryPause is the time after which a new call may test whether the store still hangs.
const retryPause = 10 * time.Minute

// claimRetry reports whether a hung store may be tried again now. If so, it records the retry.
//
// Retries are necessary because a hung call never returns if its mount was detached and mounted again. Retries can hang
// too, so the pause doubles each time. This allows at most ten retries in a week.
func (c *callTracker) claimRetry() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	last := c.hungSinceLocked()
	if c.retries > 0 {
		last = c.retriedAt
	}
	if c.now().Sub(last) < retryPause<<c.retries {
		return false
	}

	c.retriedAt = c.now()
	c.retries++
	return true
}

// hangError returns the error for a store that has a hung call.
func (c *callTracker) hangError(since time.Time) error {
	err := fmt.Errorf("%w: an earlier request has been hanging since %s", storage.ErrUnavailable, since.UTC().Format(time.RFC3339))
	if c.idleTimeout == 0 {
		return err
	}
	return fail.WithHint(err, "check whether the directory is on a hung network mount; the store is retried when the mount responds")
}

// inBackground runs do in a goroutine and discards its error. do may block on a hung call.
func (c *callTracker) inBackground(do func() error) {
	go func() { _, _ = catchPanic(c.log, func() (struct{}, error) { return struct{}{}, do() }) }()
}

// callUnlessHung calls do, and abandons the call if it hangs. It fails immediately if an earlier call is still hung.
// cancel must cancel the context that do uses, so that an abandoned call ends as soon as possible.
func callUnlessHung[T any](ctx context.Context, c *callTracker, cancel func(), do func(*call) (T, error)) (T, error) {
	if since := c.hungSince(); !since.IsZero() {
		var none T
		return none, c.hangError(since)
	}
	return callTracked(ctx, c, cancel, do)
}

// callTracked is like callUnlessHung, but calls do even if an earlier call is still hung.
func callTracked[T any](ctx context.Context, c *callTracker, cancel func(), do func(*call) (T, error)) (T, error) {
	op := c.begin()
	defer op.idle.Stop()
	idle := op.idle.C
	if c.idleTimeout == 0 {
		idle = nil
	}

	running := timer.Start(func() (T, error) {
		defer c.finish(op)
		return catchPanic(c.log, func() (T, error) { return do(op) })
	})
	value, err := running.Wait(ctx, c.grace, idle)
	if !errors.Is(err, timer.ErrAbandoned) {
		return value, err
	}

	since := c.now().Add(-c.idleTimeout)
	if ctx.Err() != nil {
		since = c.now().Add(-c.grace)
	}
	if !c.markHung(op, since) { // the call has just returned
		return running.Wait(context.Background(), 0, nil)
	}

	cancel()
	return value, c.hangError(since)
}

// longestCleanup is the longest time that a healthy call needs to return after its context has ended. An S3 upload
// waits 10 s for the response to its last request, and 10 s to remove the object.
const longestCleanup = 20 * time.Second

// hangGrace is how long a call may outlive its context before it is considered hung.
const hangGrace = longestCleanup + 2*time.Second

// Tidying is how long a job may take to return after its context has ended. The daemon's shutdown can take equally long.
//
// A job needs this time to detect and report that its last call to a store hangs. The temporary etcd members of a rehearsal
// need no extra time, because they are killed immediately.
const Tidying = hangGrace + 3*time.Second

// catchPanic calls do and returns a panic as its error.
func catchPanic[T any](log *slog.Logger, do func() (T, error)) (value T, err error) {
	defer fail.Recover(log, &err)
	return do()
}

// callOrAbandon calls do and returns its result. It abandons the call if do has not returned within grace after ctx ends.
func callOrAbandon[T any](ctx context.Context, log *slog.Logger, grace time.Duration, do func() (T, error)) (T, error) {
	return await(ctx, timer.Start(func() (T, error) { return catchPanic(log, do) }), grace)
}

// await is like [timer.Call.Wait], but reports an abandoned call as an unavailable store.
func await[T any](ctx context.Context, call *timer.Call[T], grace time.Duration) (T, error) {
	value, err := call.Wait(ctx, grace, nil)
	if errors.Is(err, timer.ErrAbandoned) {
		err = noResponseError(ctx)
	}
	return value, err
}
