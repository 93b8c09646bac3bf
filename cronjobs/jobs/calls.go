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
type calls struct {
	now     func() time.Time
	log     *slog.Logger
	grace   time.Duration // how long a call may continue after its context has ended
	silence time.Duration // time without progress after which a call is hung; 0 if the store has its own timeouts

	mu    sync.Mutex
	going map[*call]struct{}
	tried time.Time // start of the last retry; see [callTracker.claimRetry]
	tries int
}

// call is a store operation that has not returned yet.
type call struct {
	quiet *time.Timer // fires after too long without progress
	since time.Time   // when the call began to hang; zero unless it was abandoned
}

func (c *calls) begin() *call {
	one := &call{quiet: time.NewTimer(c.silence)}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.going[one] = struct{}{}
	return one
}

// over removes a call that has returned.
func (c *calls) over(one *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.going, one)
	if c.first().IsZero() {
		c.tries = 0
	}
}

// lose marks a call as hanging. It returns false if the call has returned meanwhile.
func (c *calls) lose(one *call, since time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	_, on := c.going[one]
	if on {
		one.since = since
	}
	return on
}

// hungSince returns when the oldest hung call began to hang, or zero if no call is hung.
func (c *calls) late() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first()
}

// hungSinceLocked is like hungSince, but c.mu must be held.
func (c *calls) first() (since time.Time) {
	for one := range c.going {
		if !one.since.IsZero() && (since.IsZero() || one.since.Before(since)) {
			since = one.since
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
func (c *calls) due() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	last := c.first()
	if c.tries > 0 {
		last = c.tried
	}
	if c.now().Sub(last) < retryPause<<c.tries {
		return false
	}

	c.tried = c.now()
	c.tries++
	return true
}

// hangError returns the error for a store that has a hung call.
func (c *calls) hangs(since time.Time) error {
	err := fmt.Errorf("%w: an earlier request has been hanging since %s", storage.ErrUnavailable, since.UTC().Format(time.RFC3339))
	if c.silence == 0 {
		return err
	}
	return fail.WithHint(err, "check whether the directory is on a hung network mount; the store is retried when the mount responds")
}

// inBackground runs do in a goroutine and discards its error. do may block on a hung call.
func (c *calls) later(do func() error) {
	go func() { _, _ = contained(c.log, func() (struct{}, error) { return struct{}{}, do() }) }()
}

// callUnlessHung calls do, and abandons the call if it hangs. It fails immediately if an earlier call is still hung.
// cancel must cancel the context that do uses, so that an abandoned call ends as soon as possible.
func bounded[T any](ctx context.Context, c *calls, cancel func(), do func(*call) (T, error)) (T, error) {
	if since := c.late(); !since.IsZero() {
		var none T
		return none, c.hangs(since)
	}
	return attempt(ctx, c, cancel, do)
}

// callTracked is like callUnlessHung, but calls do even if an earlier call is still hung.
func attempt[T any](ctx context.Context, c *calls, cancel func(), do func(*call) (T, error)) (T, error) {
	one := c.begin()
	defer one.quiet.Stop()
	quiet := one.quiet.C
	if c.silence == 0 {
		quiet = nil
	}

	running := timer.Start(func() (T, error) {
		defer c.over(one)
		return contained(c.log, func() (T, error) { return do(one) })
	})
	value, err := running.Wait(ctx, c.grace, quiet)
	if !errors.Is(err, timer.ErrAbandoned) {
		return value, err
	}

	since := c.now().Add(-c.silence)
	if ctx.Err() != nil {
		since = c.now().Add(-c.grace)
	}
	if !c.lose(one, since) { // the call has just returned
		return running.Wait(context.Background(), 0, nil)
	}

	cancel()
	return value, c.hangs(since)
}

// longestCleanup is the longest time that a healthy call needs to return after its context has ended. An S3 upload
// waits 10 s for the response to its last request, and 10 s to remove the object.
const longestEnd = 20 * time.Second

// hangGrace is how long a call may outlive its context before it is considered hung.
const lateAfter = longestEnd + 2*time.Second

// Tidying is how long a job may take to return after its context has ended. The daemon's shutdown can take equally long.
//
// The time lets a job detect and report that its last call to a store hangs. The members of a rehearsal are killed immediately.
const Tidying = lateAfter + 3*time.Second

// contained calls do and returns a panic as its error.
func contained[T any](log *slog.Logger, do func() (T, error)) (value T, err error) {
	defer fail.Recover(log, &err)
	return do()
}

// callOrAbandon calls do and returns its result. It abandons the call if do has not returned within grace after ctx ends.
func within[T any](ctx context.Context, log *slog.Logger, grace time.Duration, do func() (T, error)) (T, error) {
	return await(ctx, timer.Start(func() (T, error) { return contained(log, do) }), grace)
}

// await is like [timer.Call.Wait], but reports an abandoned call as an unavailable store.
func await[T any](ctx context.Context, call *timer.Call[T], grace time.Duration) (T, error) {
	value, err := call.Wait(ctx, grace, nil)
	if errors.Is(err, timer.ErrAbandoned) {
		err = silent(ctx)
	}
	return value, err
}
