package timer

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// ErrAbandoned means that a call did not return in time. It may still run.
var ErrAbandoned = errors.New("no answer in time")

// Call is a background function call that may hang and cannot be interrupted, such as a read from an unreachable network
// mount. Callers can only stop waiting. The goroutine keeps running until the function returns.
type Call[T any] struct {
	done  chan struct{} // closed when value and err are set
	value T
	err   error
}

// Start runs a function in the background. A panic becomes an error, as with [fail.Catch]. The function must not modify
// data that the caller uses, because the caller may stop waiting and continue.
func Start[T any](do func() (T, error)) *Call[T] {
	c := &Call[T]{done: make(chan struct{})}
	go func() {
		defer close(c.done)
		defer fail.Catch(&c.err)
		c.value, c.err = do()
	}()
	return c
}

// Wait returns the result of the call. It returns [ErrAbandoned] if the timeout channel, named late, fires first. That
// channel may be nil. If ctx ends, Wait gives the call the grace period to finish, and then also returns ErrAbandoned.
// Several callers may wait for the same call independently.
func (c *Call[T]) Wait(ctx context.Context, grace time.Duration, late <-chan time.Time) (T, error) {
	select {
	case <-c.done:
	case <-late:
	case <-ctx.Done():
		graceTimer := time.NewTimer(grace)
		defer graceTimer.Stop()
		select {
		case <-c.done:
		case <-graceTimer.C:
		}
	}

	// Prefer the result if the call returned at the same moment as the timeout.
	select {
	case <-c.done:
		return c.value, c.err
	default:
		var none T
		return none, ErrAbandoned
	}
}

// Within runs a function and waits for its result. After the context has ended and the grace period has passed, Within
// returns [ErrAbandoned]. It logs a panic in the function.
func Within[T any](ctx context.Context, log *slog.Logger, grace time.Duration, do func() (T, error)) (T, error) {
	return Start(func() (value T, err error) {
		defer fail.Recover(log, &err)
		return do()
	}).Wait(ctx, grace, nil)
}
