package timer

import (
	"context"
	"time"
)

// Lingering returns a context that is canceled the given time after ctx has ended. It has the values of ctx, but no deadline.
func Lingering(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	lingering, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(d, cancel) })

	return lingering, func() {
		stop()
		cancel()
	}
}
