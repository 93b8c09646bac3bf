package changelog

import (
	"cmp"
	"fmt"
	"time"
)

// DefaultInterval is the time between two segments. The rest of a second is for the store.
const DefaultInterval = 750 * time.Millisecond

// Heartbeat is the time between the segments of an idle cluster, which show that the log is complete.
const Heartbeat = time.Minute

// ListingPeriod returns how often the writer and the followers of a log list the store. A listing costs as much as a segment.
func ListingPeriod(interval time.Duration) time.Duration {
	return min(32*cmp.Or(interval, DefaultInterval), 2*time.Minute)
}

// CheckInterval refuses an interval that no store keeps up with, or with which a log would look as if it had stopped.
func CheckInterval(interval time.Duration) error {
	const shortest, longest = 100 * time.Millisecond, Heartbeat / 2
	if interval < shortest || interval > longest {
		return fmt.Errorf("must be from %s to %s", shortest, longest)
	}
	return nil
}
