package statustest

import (
	"time"

	"github.com/etcdha/etcdha/status"
)

// captured adds a week of captured changes to each store.
// The cluster is idle: its last segment was 50 seconds old when it was read.
func captured(c *status.Cluster) {
	eachStore(c, func(s *status.Store) {
		read := Now.Add(-200 * time.Second)
		s.Log = status.Log{Read: read, Period: status.Period{Since: Now.Add(-7*day - 12*time.Hour), Until: read.Add(-50 * time.Second)}}
		s.History = []status.Period{s.Log.Period}
		c.Captures = append(c.Captures, status.Capture{Store: s.Name, Complete: Now.Add(-time.Second)})
	})
}

// capturedUntil makes the captured changes in the first store stop at end.
func capturedUntil(c *status.Cluster, end time.Time) {
	c.Captures[0].Complete, c.Stores[0].Log.Until, c.Stores[0].History[0].Until = end, end, end
}

// standby turns c into the view of a standby instance, which does not know the progress of the captures.
func standby(c *status.Cluster) {
	c.Active, c.Here = "node-b", false
	for i := range c.Captures {
		c.Captures[i] = status.Capture{Store: c.Captures[i].Store}
	}
}

func captureWithAHole(c *status.Cluster) {
	captured(c)
	s := &c.Stores[0]
	hole := status.Period{Since: Now.Add(-9*time.Hour - 15*time.Minute), Until: Now.Add(-8*time.Hour - 29*time.Minute)}
	s.History = []status.Period{{Since: s.Log.Since, Until: hole.Since}, {Since: hole.Until, Until: s.Log.Until}}
	s.Log.Period, s.Log.Holes = s.History[1], []status.Period{hole}
}
