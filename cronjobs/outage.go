package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
)

const (
	// localPeriod is the time between two requests to the member on this host.
	localPeriod = 5 * time.Second

	// localTimeout limits a request to the member on this host.
	localTimeout = 4 * time.Second

	// outageAfter is how long the member must be without a leader before an outage begins. The outage ends when the
	// member has had a leader for equally long. Leader elections and restarts take less time.
	outageAfter = time.Minute

	// emergencyPeriod is the time between two emergency backups during an outage.
	emergencyPeriod = time.Hour

	// emergencyDeadline limits the time of one emergency backup.
	emergencyDeadline = time.Hour

	// maxSilence is the longest gap between two responses of the local member that still counts as continuous observation.
	// After a longer gap, the time that the member has spent without a leader is counted from zero again. maxSilence is long
	// enough for several requests, and shorter than outageAfter.
	maxSilence = outageAfter / 2
)

// outage detects when a member has been without a leader for too long, based on the member's status responses. A member that
// does not respond may or may not have a leader. After maxSilence without a response, the time without a leader is therefore
// counted from zero again.
type outage struct {
	member       uint64
	lastResponse time.Time // when the member last responded
	since        time.Time // when the member began to report no leader; zero if it has a leader
	leaderSince  time.Time // when the member began to report a leader; zero if it has no leader
	isOngoing    bool      // whether an outage is in progress

	// hadStableLeader is true once the member has been seen with a leader for at least outageAfter. Any emergency backup that
	// exists when a new outage begins must then be from an earlier outage.
	hadStableLeader bool
}

// update processes a response from the member, and reports whether an outage has just begun or ended.
func (o *outage) update(m *LocalMember, now time.Time) (began, ended bool) {
	if m.ID != o.member { // the member was replaced
		ended = o.isOngoing
		*o = outage{member: m.ID}
	}

	if now.Sub(o.lastResponse) > maxSilence {
		o.leaderSince = time.Time{}
		if !o.isOngoing {
			o.since = time.Time{}
		}
	}
	o.lastResponse = now

	if m.Leader == 0 {
		o.leaderSince = time.Time{}
		if o.since.IsZero() {
			o.since = now
		}
		began = !o.isOngoing && now.Sub(o.since) >= outageAfter
		o.isOngoing = o.isOngoing || began
		return began, ended
	}

	if o.leaderSince.IsZero() {
		o.leaderSince = now
	}
	lasting := now.Sub(o.leaderSince) >= outageAfter
	o.hadStableLeader = o.hadStableLeader || lasting
	if o.isOngoing && !lasting {
		return false, false
	}

	ended = ended || o.isOngoing
	o.isOngoing = false
	o.since = time.Time{}
	return false, ended
}

// watcherState is the part of a watcher's state that is kept when the configuration changes.
type watcherState struct {
	outage      outage
	due         time.Time     // when the next emergency backup is due
	pause       time.Duration // wait before retrying a failed emergency backup
	hasNotified bool          // whether an event was sent for the failed emergency backup
}

// watcher watches the member on this host, and backs it up while it has no leader.
type watcher struct {
	cluster  *cluster
	survivor Survivor
	state    *watcherState
}

// watch polls the local member until ctx ends or the cluster is stopped.
func (w *watcher) watch(ctx context.Context) {
	for more := true; more; more = w.cluster.sleep(ctx, localPeriod) {
		w.cluster.contain("emergency", w.poll)
	}
}

// poll queries the local member once. It reports the start or end of an outage, and takes an emergency backup if one is due.
func (w *watcher) poll() {
	ctx, cancel := context.WithTimeout(w.cluster.accepting, localTimeout)
	defer cancel()

	m, err := w.survivor.Local(ctx)
	now := w.cluster.o.Now()
	// A member that does not respond is not reported here. The periodic observation of the cluster reports it.
	if err != nil || m == nil {
		v := w.state
		if !v.outage.isOngoing {
			return
		}

		// Stop tracking the outage in two cases. Either this host no longer has a member of the cluster, or the local member
		// has long been silent while the other members have quorum. In the second case, the local member was replaced or is
		// down.
		isSilent := now.Sub(v.outage.lastResponse) > status.Stale
		if err == nil || isSilent && w.cluster.hasQuorum(now) {
			v.outage = outage{}
			w.end()
		}
		return
	}

	before := w.state.outage
	began, ended := w.state.outage.update(m, now)
	if !before.lastResponse.IsZero() && before.leaderSince.IsZero() != w.state.outage.leaderSince.IsZero() {
		signal(w.cluster.observeNow) // the member has gained or lost its leader
	}
	w.cluster.setLocalHasLeader(m.Leader != 0)

	switch {
	case began:
		w.begin(m, now)
	case ended:
		w.end()
	}

	if w.state.outage.isOngoing && m.Leader == 0 && !now.Before(w.state.due) {
		w.save(m, now)
	}
}

// hasQuorum reports whether a recent observation found a quorum.
func (c *cluster) hasQuorum(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	seen := c.lastSeen()
	return seen.Err == "" && seen.Quorum && seen.InSight(now)
}

// describeOutage returns a message for a local member that has no leader. The usual cause is a loss of quorum.
func (c *cluster) describeOutage(m *LocalMember) string {
	if c.lostQuorum() {
		return c.remedies().Outage()
	}
	return fmt.Sprintf("member %s has no leader", m.Name)
}

// lostQuorum reports whether a recent observation found no quorum.
func (c *cluster) lostQuorum() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastSeen().QuorumLost(c.o.Now())
}

// begin reports an outage and schedules its first emergency backup. The backup is due immediately, unless this process
// started during the outage and a recent emergency backup exists.
func (w *watcher) begin(m *LocalMember, now time.Time) {
	c := w.cluster
	v := w.state
	v.due = now
	v.pause = firstPause
	v.hasNotified = false

	e := &status.Emergency{Member: m.Name, Since: v.outage.since}
	if !v.outage.hadStableLeader {
		ctx, cancel := context.WithTimeout(c.accepting, readTimeout)
		defer cancel()
		if last, err := w.survivor.LastEmergency(ctx, m.ID); err == nil && last != nil && now.Sub(last.Started) < emergencyPeriod {
			v.due = last.Started.Add(emergencyPeriod)
			e.Backup = last.ID
		}
	}
	c.setEmergency(e)

	what := c.describeOutage(m)
	c.log.Error("the member on this host has no leader", "member", m.Name, "since", v.outage.since)
	c.addTrouble("emergency", errors.New(what))
	c.send(notify.Event{Kind: notify.Emergency, Subject: notify.Member, Text: c.config.Name + ": " + what})
}

// end reports the end of the outage.
func (w *watcher) end() {
	c := w.cluster
	e := c.setEmergency(nil)
	c.log.Info("the local etcd member's outage is over", "member", e.Member, "since", e.Since)
	c.send(notify.Event{Kind: notify.Recovery, Subject: notify.Member, Since: e.Since,
		Text: fmt.Sprintf("%s: the outage of member %s is over", c.config.Name, e.Member)})
}

// setLocalHasLeader records whether the local member has a leader. As soon as it has one, the cluster's status stops showing an
// emergency. The watcher is more cautious: it considers the outage over only after the member has had a leader for outageAfter.
func (c *cluster) setLocalHasLeader(hasLeader bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.localHasLeader = hasLeader
}

// setEmergency sets the current emergency and returns the previous value.
func (c *cluster) setEmergency(e *status.Emergency) (before *status.Emergency) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before = c.emergency
	c.emergency = e
	return before
}

// save takes an emergency backup. The backup does not count toward the limit on concurrent job runs. If the daemon shuts down,
// the backup gets the same grace period to finish as a running job.
func (w *watcher) save(m *LocalMember, now time.Time) {
	c := w.cluster
	v := w.state
	if !c.accept() {
		return
	}
	defer c.inFlight.Done()

	ctx, cancel := context.WithTimeout(c.working, emergencyDeadline)
	defer cancel()
	id, err := w.survivor.SaveEmergency(ctx)
	if err != nil {
		w.handleFailure(m, err)
		return
	}

	v.due = now.Add(emergencyPeriod)
	v.pause = firstPause
	v.hasNotified = false
	before := c.setEmergency(&status.Emergency{Member: m.Name, Since: v.outage.since, Backup: id})

	c.log.Error("an emergency backup was taken", "member", m.Name, "backup", id)
	what := fmt.Sprintf("%s; %s was backed up as %s", c.describeOutage(m), m.Name, id)
	c.addTrouble("emergency", errors.New(what))
	// Send an event only for the first emergency backup of an outage. Later backups hold the same data, because a member
	// without a leader accepts no writes.
	if before.Backup == "" {
		c.send(notify.Event{Kind: notify.Notice, Subject: notify.Backups,
			Text: fmt.Sprintf("%s: saved an emergency backup from %s: %s", c.config.Name, m.Name, id)})
	}
	signal(c.observeNow)
}

// handleFailure logs a failed emergency backup and schedules a retry. It sends only one event for consecutive failures.
func (w *watcher) handleFailure(m *LocalMember, err error) {
	c := w.cluster
	v := w.state
	if c.working.Err() != nil {
		return // the backup was interrupted
	}

	err = fmt.Errorf("back up member %s: %w", m.Name, err)
	c.log.Error("the emergency backup has failed", "error", err, "hint", fail.Hint(err))
	c.addTrouble("emergency", err)
	if !v.hasNotified {
		v.hasNotified = true
		c.send(notify.Event{Kind: notify.Emergency, Subject: notify.Member, Error: err.Error(), Hint: fail.Hint(err),
			Text: fmt.Sprintf("%s: %s, and the emergency backup from %s failed", c.config.Name, c.describeOutage(m), m.Name)})
	}

	v.due = c.o.Now().Add(v.pause)
	v.pause = min(2*v.pause, maxPause)
}
