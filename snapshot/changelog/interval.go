package changelog

import (
	"cmp"
	"fmt"
	"time"
)

// DefaultInterval is the default time between two segments. It leaves the store 250 ms to write a segment, so that a
// change is stored within a second.
const DefaultInterval = 750 * time.Millisecond

// Heartbeat is the time between two segments when the cluster is idle. These empty segments show that the log is up to date.
const Heartbeat = time.Minute

// ListingPeriod returns the time between two listings of the store by a log's writer or follower. It grows with the
// segment interval, because a listing costs as much as writing a segment.
func ListingPeriod(interval time.Duration) time.Duration {
	return min(32*cmp.Or(interval, DefaultInterval), 2*time.Minute)
}

// CheckInterval returns an error if the time between two segments is out of range. No store keeps up with a very short
// interval, and a very long interval makes the log look stalled.
func CheckInterval(interval time.Duration) error {
	const shortest, longest = 100 * time.Millisecond, Heartbeat / 2
	if interval < shortest || interval > longest {
		return fmt.Errorf("must be from %s to %s", shortest, longest)
	}
	return nil
}
