package cronjobs

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// reachPeriod is the time between two checks whether this instance reaches the members and the stores.
	reachPeriod = 15 * time.Second
	// reachRetry takes its place after a failure.
	reachRetry = 5 * time.Second
	// reachGrace is how long the active instance keeps the cluster after a failed check. Passive instances with the same problem
	// have left the attendance list by then, so an outage for all causes no handover.
	reachGrace = reachPeriod + 10*time.Second
	// reachCalm is how long a passive instance waits after such an outage, so that the active one notices its end first.
	reachCalm = 3 * reachRetry
	// relapseWithin is how soon after its wait a new failure doubles the next wait of an instance, up to maxCalm. Under an overload,
	// the checks of all instances fail now and then, and an instance whose last check has passed is not better off.
	relapseWithin = 2 * time.Minute
	maxCalm       = 10 * time.Minute
)

// reacher is a [Worker] with a check of its access that costs much less than an observation.
type reacher interface {
	// Reach returns an error if no member answers, or if a store cannot be read. canSave means that a backup is still possible.
	Reach(ctx context.Context) (canSave bool, err error)
}

// lapse is the latest series of failed checks.
type lapse struct {
	began time.Time     // zero: the last check has passed
	calm  time.Time     // see [reachCalm]
	wait  time.Duration // from the end of the last lapse until calm
}

func (l *lapse) note(hasFailed bool, now time.Time) {
	switch {
	case hasFailed && l.began.IsZero():
		l.began = now
	case !hasFailed && !l.began.IsZero():
		wait := l.nextWait(now)
		*l = lapse{calm: now.Add(wait), wait: wait}
	}
}

// nextWait returns how long a passive instance stands aside after a lapse that ends now.
func (l *lapse) nextWait(now time.Time) time.Duration {
	switch {
	case l.began.Sub(l.calm) < relapseWithin:
		return min(2*max(l.wait, reachCalm), maxCalm)
	case l.isLasting(now):
		return reachCalm
	}
	return 0
}

func (l *lapse) isLasting(now time.Time) bool {
	return !l.began.IsZero() && now.Sub(l.began) >= reachGrace
}

// disqualifies reports whether the instance should leave the cluster to others.
func (l *lapse) disqualifies(isActive bool, now time.Time) bool {
	if isActive {
		return l.isLasting(now)
	}
	return !l.began.IsZero() || now.Before(l.calm)
}

// watchReach checks the access of this instance until ctx ends or the cluster is stopped. The lock does not show a loss of access:
// it needs no store, and its connection outlives the certificates.
func (c *cluster) watchReach(ctx context.Context, w reacher) {
	ctx, cancel := c.untilRefused(ctx)
	defer cancel()
	for pause := time.Duration(0); c.sleep(ctx, pause); {
		canSave, err := w.Reach(ctx)
		if ctx.Err() != nil {
			return
		}
		hasChanged := c.noteReach(canSave, err != nil)
		pause = c.untilTurn(reachPeriod)
		if err != nil && c.mayRetry() {
			pause = reachRetry
		}
		if hasChanged && err != nil {
			c.log.Warn("either no member answers, or one of the stores cannot be read", "error", err, "hint", fail.Hint(err))
		} else if hasChanged {
			c.log.Info("the members and the stores are reachable again")
			if c.mayRetry() {
				signal(c.look)
			}
		}
	}
}

func (c *cluster) noteReach(canSave, hasFailed bool) (hasChanged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Now()
	hasChanged = hasFailed == c.impaired.began.IsZero()
	isRepaired := !hasFailed && c.impaired.isLasting(now)
	if isRepaired || c.sawCommonFailureEnd() { // its snapshots have failed for that reason
		c.failed, c.unfit = time.Time{}, time.Time{}
	}
	c.impaired.note(hasFailed, now)
	c.cutOff.note(!canSave, now)
	return hasChanged
}

// sawCommonFailureEnd reports whether the snapshots of another instance have failed too, and pass again there. c.mu is held.
func (c *cluster) sawCommonFailureEnd() bool {
	j := c.job(jobname.Snapshot)
	if j == nil || j.last == nil {
		return false
	}
	hasEnded := j.last.Passed && c.failedPeer != "" && c.failedPeer == j.last.Instance
	c.failedPeer = ""
	if c.failedElsewhere(j.last) {
		c.failedPeer = j.last.Instance
	}
	return hasEnded
}

// fit reports whether this instance is expected to take backups into all stores. If not, such as with a mount
// that is broken on its host only, it leaves the cluster to another instance.
func (c *cluster) fit() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Now()
	return c.observed.Departure() == nil && !now.Before(c.unfit) && !c.impaired.disqualifies(c.here, now)
}

// isCutOff reports whether this instance reaches no member, or no store.
func (c *cluster) isCutOff() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cutOff.disqualifies(c.here, c.o.Now())
}
