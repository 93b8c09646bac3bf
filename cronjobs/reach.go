package cronjobs

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// reachPeriod is how often this instance checks that it can reach the members and the stores.
	reachPeriod = 15 * time.Second

	// reachRetry is the time until the next reachability check after a failed check.
	reachRetry = 5 * time.Second

	// reachGrace is how long the active instance stays active after it has failed to reach the members or the stores. The delay
	// avoids a useless handover when an outage affects all instances. During the delay, the passive instances notice the outage
	// too and withdraw from the election, so none of them takes over.
	reachGrace = reachPeriod + 10*time.Second

	// reachBackoff applies to a passive instance that could not reach the members or the stores for longer than reachGrace.
	// When its access works again, the instance waits for reachBackoff before it rejoins the election. The active instance may
	// have had the same outage. The wait gives it time to notice the recovery, so that it does not hand the cluster over.
	reachBackoff = 3 * reachRetry

	// relapseWithin is how long an instance must stay free of failed reachability checks after it rejoins the election. If a
	// check fails sooner, the instance waits twice as long before it rejoins the next time. This guards against overload, which
	// makes the checks of all instances fail intermittently. One successful check then does not show that an instance is fit to
	// take over.
	relapseWithin = 2 * time.Minute

	// maxBackoff is the longest time that an instance stays out of the election after its checks pass again.
	maxBackoff = 10 * time.Minute
)

// reacher is a [Worker] that can check its access to the members and stores. The check is much cheaper than an observation.
type reacher interface {
	// Reach returns an error if no member answers, or if a store cannot be read. The first result reports whether a backup is still
	// possible despite the error.
	Reach(ctx context.Context) (canSave bool, err error)
}

// failureStreak tracks the latest series of consecutive failed checks.
type failureStreak struct {
	began        time.Time     // when the first check of the series failed; zero if the last check passed
	backoffUntil time.Time     // when a passive instance may rejoin the election; see [reachBackoff]
	backoff      time.Duration // length of the last wait before rejoining the election
}

func (l *failureStreak) update(hasFailed bool, now time.Time) {
	switch {
	case hasFailed && l.began.IsZero():
		l.began = now
	case !hasFailed && !l.began.IsZero():
		wait := l.nextBackoff(now)
		*l = failureStreak{backoffUntil: now.Add(wait), backoff: wait}
	}
}

// nextBackoff returns how long a passive instance must wait before it rejoins the election, assuming that its checks pass again
// from now on.
func (l *failureStreak) nextBackoff(now time.Time) time.Duration {
	switch {
	case l.began.Sub(l.backoffUntil) < relapseWithin:
		return min(2*max(l.backoff, reachBackoff), maxBackoff)
	case l.isLasting(now):
		return reachBackoff
	}
	return 0
}

func (l *failureStreak) isLasting(now time.Time) bool {
	return !l.began.IsZero() && now.Sub(l.began) >= reachGrace
}

// disqualifies reports whether the instance should leave the cluster to others.
func (l *failureStreak) disqualifies(isActive bool, now time.Time) bool {
	if isActive {
		return l.isLasting(now)
	}
	return !l.began.IsZero() || now.Before(l.backoffUntil)
}

// watchReach periodically checks that this instance can reach the members and the stores, until ctx ends or the cluster
// is stopped.
//
// An instance can hold the election lock and still be unable to take backups. Holding the lock requires no access to a store.
// The lock's connection to etcd also stays open after the certificates expire, although new connections fail.
func (c *cluster) watchReach(ctx context.Context, w reacher) {
	ctx, cancel := c.untilStopping(ctx)
	defer cancel()

	for pause := time.Duration(0); c.sleep(ctx, pause); {
		canSave, err := w.Reach(ctx)
		if ctx.Err() != nil {
			return
		}

		hasChanged := c.noteReach(canSave, err)
		pause = c.untilNextCheck(reachPeriod)
		if err != nil && c.mayRetry() {
			pause = reachRetry
		}

		if hasChanged && err != nil {
			c.log.Warn("either no member answers, or one of the stores cannot be read", "error", err, "hint", fail.Hint(err))
		} else if hasChanged {
			c.log.Info("the members and the stores are reachable again")
			if c.mayRetry() {
				signal(c.observeNow)
			}
		}
	}
}

func (c *cluster) noteReach(canSave bool, err error) (hasChanged bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.reachErr = err
	hasFailed := err != nil

	now := c.o.Now()
	hasChanged = hasFailed == c.impaired.began.IsZero()

	isRepaired := !hasFailed && c.impaired.isLasting(now)
	if isRepaired || c.sawCommonFailureEnd() {
		// Whatever made the snapshots fail on this instance has ended, so forget the failures.
		c.failingSince = time.Time{}
		c.ineligibleUntil = time.Time{}
	}

	c.impaired.update(hasFailed, now)
	c.cutOff.update(!canSave, now)
	return hasChanged
}

// sawCommonFailureEnd reports whether another instance has just taken a snapshot successfully after its previous one failed. If
// so, the snapshots of all instances probably failed for one shared reason, which is now gone. The method also updates
// c.failedPeer. c.mu must be held.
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

// isEligible reports whether this instance is likely to succeed in saving backups to all stores. If not, it lets another
// instance run the cluster's jobs, because the problem may affect only this host, as a broken mount does.
func (c *cluster) isEligible() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Now()
	return c.observed.Departure() == nil && !now.Before(c.ineligibleUntil) && !c.impaired.disqualifies(c.isActive, now)
}

// isCutOff reports whether this instance reaches no member, or no store.
func (c *cluster) isCutOff() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cutOff.disqualifies(c.isActive, c.o.Now())
}
