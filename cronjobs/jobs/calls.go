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

// calls has the current calls to one store. A call that hangs, as on a mount whose server is gone, is abandoned by
// its caller, but still exists until it returns. While there is such a call, the store gets no other one, so that
// the number of hanging calls does not grow with each slot.
type calls struct {
	now     func() time.Time
	log     *slog.Logger
	grace   time.Duration // a call may take this long after the end of its context
	silence time.Duration // a call hangs if it makes no progress for this long; 0: the store has its own timeouts

	mu    sync.Mutex
	going map[*call]struct{}
	tried time.Time // start of the last retry, see due
	tries int
}

// call is a call that has not returned yet.
type call struct {
	quiet *time.Timer // fires after too long without progress
	since time.Time   // since when it hangs; zero: it was not abandoned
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

// late returns since when a call hangs, the first one of several. It is zero if none hangs.
func (c *calls) late() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.first()
}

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

// due reports whether that time has passed, and counts the retry. Retries are necessary because a call on a mount
// that was detached and mounted again never returns. The pause doubles with each retry, since retries can hang as
// well: no more than ten in a week.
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

// hangs returns the error of a call that is not made because another one hangs.
func (c *calls) hangs(since time.Time) error {
	err := fmt.Errorf("%w: an earlier request has been hanging since %s", storage.ErrUnavailable, since.UTC().Format(time.RFC3339))
	if c.silence == 0 {
		return err
	}
	return fail.WithHint(err, "check whether the directory is on a hung network mount; the store is retried when the mount responds")
}

// later calls do in the background, where it may wait for a call that hangs.
func (c *calls) later(do func() error) {
	go func() { _, _ = contained(c.log, func() (struct{}, error) { return struct{}{}, do() }) }()
}

// bounded makes a call, and abandons it when it hangs. It makes no call while another one hangs. cancel has to end
// the context of the call, so that an abandoned call ends as soon as it can.
func bounded[T any](ctx context.Context, c *calls, cancel func(), do func(*call) (T, error)) (T, error) {
	if since := c.late(); !since.IsZero() {
		var none T
		return none, c.hangs(since)
	}
	return attempt(ctx, c, cancel, do)
}

// attempt is like bounded, but makes the call even if another one hangs.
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
	if !c.lose(one, since) { // it has just returned
		return running.Wait(context.Background(), 0, nil)
	}
	cancel()
	return value, c.hangs(since)
}

// longestEnd is the longest time that a call takes to return after its context has ended, unless it hangs:
// an upload to S3 waits 10 s for the answer to its last request, and 10 s to remove the object.
const longestEnd = 20 * time.Second

// lateAfter is the time after which such a call is considered to hang. It has a margin above longestEnd.
const lateAfter = longestEnd + 2*time.Second

// Tidying is how long a job may take to return after its context has ended: its last call to a store may hang,
// and the job reports that. Members of a rehearsal are killed at once. The end of a daemon may take as long.
const Tidying = lateAfter + 3*time.Second

// contained calls do and returns a panic as its error.
func contained[T any](log *slog.Logger, do func() (T, error)) (value T, err error) {
	defer fail.Recover(log, &err)
	return do()
}

// within calls do for a store, and abandons the call when it has not returned within grace after the end of ctx.
func within[T any](ctx context.Context, log *slog.Logger, grace time.Duration, do func() (T, error)) (T, error) {
	return await(ctx, timer.Start(func() (T, error) { return contained(log, do) }), grace)
}

// await is [timer.Call.Wait] for a call to a store.
func await[T any](ctx context.Context, call *timer.Call[T], grace time.Duration) (T, error) {
	value, err := call.Wait(ctx, grace, nil)
	if errors.Is(err, timer.ErrAbandoned) {
		err = silent(ctx)
	}
	return value, err
}
