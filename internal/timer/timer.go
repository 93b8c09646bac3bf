// Package timer waits for time to pass, and for calls that may hang.
package timer

import (
	"context"
	"time"
)

// Sleep waits for the given duration. If the context ends first, Sleep returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}
