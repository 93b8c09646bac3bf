// Package wait lets a test wait for a condition. A condition returns an error that says what it saw, so a wait that
// fails reports the last state and not only a timeout.
package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Patience limits a wait that usually takes seconds.
const Patience = 3 * time.Minute

// The pause between two tries doubles from firstPause to longestPause. Many conditions hold at once, and many others
// start processes. After a slow try, the pause is twice as long as the try, up to longestRest: such tries would
// otherwise take the CPU from the work that they wait for.
const (
	firstPause   = 5 * time.Millisecond
	longestPause = 100 * time.Millisecond
	longestRest  = time.Second
)

// Until calls try until it returns nil. After [Patience], it ends the test with the last error. The context of try
// ends with the wait. Until also works in a cleanup function.
func Until(t testing.TB, what string, try func(context.Context) error) {
	t.Helper()
	if err := For(context.WithoutCancel(t.Context()), Patience, try); err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// For calls try until it returns nil, the limit has passed, or ctx ends. Its error wraps the last one of try. It
// serves callers that must not end a test, such as goroutines, and waits with a limit of their own.
func For(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not within %s", limit))
	defer cancel()
	var last error
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		began := time.Now()
		err := try(ctx)
		if err == nil {
			return nil
		}
		if final, ok := errors.AsType[finalError](err); ok {
			return final.error
		}
		// Keep the previous error if the end of the wait interrupted this try, because that error says more.
		if last == nil || ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; last seen: %w", context.Cause(ctx), last)
		case <-time.After(max(pause, min(2*time.Since(began), longestRest))):
		}
	}
}

// Final marks an error after which the condition cannot hold any more. The wait fails at once.
func Final(err error) error { return finalError{err} }

type finalError struct{ error }

// That returns nil if a condition holds, and otherwise an error that says what was seen.
func That(holds bool, seen string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(seen, args...)
}
