package cronjobs

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/status"
)

// inactivity tracks a period in which this instance sees no active instance for the cluster, or cannot start the cluster.
//
// No job runs in such a period, so no failed run raises an alert. There is also no active instance that could report the problem.
// Every instance therefore reports it.
type inactivity struct {
	since      time.Time // zero if an instance is active
	notifiedAt time.Time // when the last event was sent; zero if none was sent
}

// checkActive sends a failure event if no instance has been active for too long, and repeats the event daily. It sends
// a recovery event when an instance is active again.
func (c *cluster) checkActive() {
	who := c.active()
	now := c.o.Now()

	c.mu.Lock()
	before := c.inactivity
	switch {
	case who != "":
		c.inactivity = inactivity{}
	case before.since.IsZero():
		c.inactivity.since = now
	case now.Sub(before.since) >= status.Stale && now.Sub(before.notifiedAt) >= reminderPeriod:
		c.inactivity.notifiedAt = now
	}
	notifiedAt := c.inactivity.notifiedAt
	c.mu.Unlock()

	switch {
	case who != "" && !before.notifiedAt.IsZero():
		c.send(notify.Event{Kind: notify.Recovery, Subject: notify.Election, Since: before.since,
			Text: fmt.Sprintf("%s: %s runs the jobs", c.config.Name, who)})
	case !notifiedAt.Equal(before.notifiedAt):
		why := c.whyInactive()
		what := "no instance runs the jobs"
		// If this instance could not open the cluster's worker, report only that. Other instances may still be running the
		// jobs.
		if !c.isOpen() {
			what = c.o.Instance + " cannot start the jobs"
		}
		c.send(notify.Event{Kind: notify.Failure, Subject: notify.Election, Error: why.Err, Hint: why.Hint,
			Text: fmt.Sprintf("%s: %s: %s", c.config.Name, what, why.Err)})
	}
}

// whyInactive returns the reason why no instance is active, as far as this instance knows.
func (c *cluster) whyInactive() status.Trouble {
	if c.lostQuorum() {
		return status.Trouble{Err: c.remedies().Outage(), Hint: c.remedies().Quorum()}
	}
	if t := c.electionTroubles(); len(t) > 0 {
		return t[0]
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return status.Trouble{Err: cmp.Or(c.observed.Err, "no instance holds the election lock"), Hint: c.observed.Hint}
}
