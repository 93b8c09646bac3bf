package cronjobs

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// absence records that this instance sees no active instance for the cluster, or cannot start the cluster itself.
// Then no run fails, and no active instance can report the problem. So each instance that sees it reports it.
type absence struct {
	since time.Time // zero: an instance is active
	told  time.Time // when the last event was sent, zero: none was
}

// checkActive checks which instance is active. It sends an event if none was for too long, another one each day, and one
// when an instance is active again.
func (c *cluster) checkActive() {
	who, now := c.active(), c.o.Now()
	c.mu.Lock()
	before := c.absence
	switch {
	case who != "":
		c.absence = absence{}
	case before.since.IsZero():
		c.absence.since = now
	case now.Sub(before.since) >= status.Stale && now.Sub(before.told) >= againAfter:
		c.absence.told = now
	}
	told := c.absence.told
	c.mu.Unlock()
	switch {
	case who != "" && !before.told.IsZero():
		c.send(notify.Event{Kind: notify.Recovery, Subject: notify.Election, Since: before.since,
			Text: fmt.Sprintf("%s: %s runs the jobs", c.config.Name, who)})
	case !told.Equal(before.told):
		why, what := c.whyInactive(), "no instance runs the jobs"
		if !c.isOpen() { // other instances may run them
			what = c.o.Instance + " cannot start the jobs"
		}
		c.send(notify.Event{Kind: notify.Failure, Subject: notify.Election, Error: why.Err, Hint: why.Hint,
			Text: fmt.Sprintf("%s: %s: %s", c.config.Name, what, why.Err)})
	}
}

// whyInactive returns why no instance is active, as far as this one knows it.
func (c *cluster) whyInactive() status.Trouble {
	if c.lostQuorum() {
		return status.Trouble{Err: c.remedies().Outage(), Hint: c.remedies().Quorum()}
	}
	if t := c.electing(); len(t) > 0 {
		return t[0]
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return status.Trouble{Err: cmp.Or(c.observed.Err, "no instance holds the election lock"), Hint: c.observed.Hint}
}
