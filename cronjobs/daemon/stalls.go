package daemon

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// stallLimit is the history that Kubernetes keeps. After a longer stop, the changes get a hole.
const stallLimit = 5 * time.Minute

// stalls turns captures that have stopped into events. It has the clusters with such a capture, by name.
type stalls map[string]*stall

type stall struct {
	since time.Time // of the last captured change, or else when the stop was first seen
	told  time.Time // of the last event; zero: there was none
}

// update returns an event for each cluster whose capture has stopped for [stallLimit], or goes on after such an event. Only the
// active instance reports a stop. The instance that has reported it also reports its end.
func (all stalls) update(fleet status.Fleet) (events []notify.Event) {
	for _, c := range fleet.Clusters {
		e := notify.Event{Time: fleet.Now, Instance: fleet.Instance, Cluster: c.Name, Subject: notify.Capture}
		stopped, isKnown := stoppedCapture(&c, fleet.Now)
		s := all[c.Name]
		switch {
		case stopped != nil && c.Here && !c.QuorumLost(fleet.Now):
			s = cmp.Or(s, &stall{since: cmp.Or(stopped.Complete, fleet.Now)})
			all[c.Name] = s
			if fleet.Now.Sub(s.since) < stallLimit || fleet.Now.Sub(s.told) < remindAfter {
				continue
			}
			s.told = fleet.Now
			e.Kind, e.Error, e.Hint = notify.Failure, stopped.Err, cmp.Or(stopped.Hint, "on "+fleet.Instance+": etcdha storage check")
			e.Text = fmt.Sprintf("%s: %s has captured no changes in the store %s for %s",
				c.Name, fleet.Instance, stopped.Store, status.Age(fleet.Now.Sub(s.since)))
		case s != nil && stopped == nil && isKnown:
			delete(all, c.Name)
			if s.told.IsZero() {
				continue
			}
			e.Kind, e.Text, e.Since = notify.Recovery, c.Name+": changes are captured again", s.since
		default:
			continue
		}
		events = append(events, e)
	}
	return events
}

// stoppedCapture returns the first capture that is behind, or nil. isKnown reports whether the state of all captures is known.
func stoppedCapture(c *status.Cluster, now time.Time) (stopped *status.Coverage, isKnown bool) {
	isKnown = true
	for _, v := range c.Coverages(now) {
		if v.Behind {
			return &v, true
		}
		isKnown = isKnown && !v.At.IsZero()
	}
	return nil, isKnown
}
