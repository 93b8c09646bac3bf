package progress

import (
	"context"
	"errors"
	"time"
)

// ErrStalled is the cause of a context that [UntilStalled] has canceled.
var ErrStalled = errors.New("no progress")

// watchKey is the context key of the function that restarts the time limit of [UntilStalled].
type watchKey struct{}

// UntilStalled returns a context that is canceled once its work has made no progress for limit. Progress is a call of [Note], or
// a byte that passes a [Reader] or a [Writer] with that context.
func UntilStalled(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(limit, func() { cancel(ErrStalled) })

	return context.WithValue(ctx, watchKey{}, func() { watchdog.Reset(limit) }), func() {
		watchdog.Stop()
		cancel(nil)
	}
}

// Note records that the work of ctx has made progress. It does nothing unless ctx comes from [UntilStalled].
func Note(ctx context.Context) {
	if restart, ok := ctx.Value(watchKey{}).(func()); ok {
		restart()
	}
}
