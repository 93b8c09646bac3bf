package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// maxSleep is the longest time that a job's loop sleeps before it looks at the clock again. It limits how late a job starts
	// after the clock was changed or the host was suspended.
	maxSleep = time.Minute

	// flushPause is the time between two attempts to write records that no store has accepted.
	flushPause = time.Minute

	// interruptedPause is the pause after a run that did not complete. Such a run usually means that this instance is about to
	// stop being active.
	interruptedPause = time.Second
)

// term is a period during which this instance is active for the cluster.
type term struct {
	opened       *openCluster
	lock         election.Term // this instance's permission to be active; during an etcd alarm, it may be Unlocked
	isOnce       bool          // set for a run of [Daemon.Once]
	isConcurrent bool          // set for a run of [Daemon.Once] during which another instance may be active

	// onSuspicious reports a suspicious backup. It is set only by [Daemon.Once]. A running daemon finds suspicious
	// backups when it observes the stores.
	onSuspicious func(store string, b *status.Backup)
}

// lead does the work of the active instance until ctx ends: it runs the jobs, and writes etcd's changes to the stores. It
// returns when all of this work has stopped. The jobs of a cluster run concurrently, but only one exclusive job runs at a time.
func (o *openCluster) lead(ctx context.Context, lock election.Term) {
	c := o.cluster
	t := &term{opened: o, lock: lock}

	c.mu.Lock()
	c.isActive = true
	c.activeSince = c.o.Now()
	c.saveFailed = false
	// Drop the monotonic clock reading, because a job's scheduled times refer to the wall clock.
	now := c.o.Now().Round(0)
	for _, j := range c.jobs {
		j.isLoaded = false
		j.termStart = now
	}
	c.mu.Unlock()

	// Observe the cluster now, because the previous active instance may have died together with its etcd member.
	signal(c.observeNow)

	var wg fail.Group
	for _, j := range c.jobs {
		if t.allows(j.Name) {
			wg.Go(func() { t.loop(ctx, j) })
		}
	}

	// Write etcd's changes to the stores even if this instance is active without the election lock. Two instances may then try
	// to write the same file of changes. That is safe, because the write is conditional, so the store rejects the second copy.
	if w, ok := o.worker.(Capturer); ok {
		for _, store := range c.config.Capture {
			wg.Go(func() { t.capture(ctx, w, store) })
		}
	}

	wg.Wait()
	// Wait until this instance must stop being active. If this function returned earlier, the elector would call it again.
	<-ctx.Done()

	c.mu.Lock()
	c.isActive = false
	clear(c.captures)
	c.mu.Unlock()
}

// allows reports whether a job may run now. While this instance is active without the election lock, only urgent jobs may.
func (t *term) allows(name jobname.Name) bool { return !t.lock.Unlocked || name.Traits().Urgent }

// loop runs a job at its scheduled times until this instance stops being active or the cluster is stopped.
func (t *term) loop(ctx context.Context, j *job) {
	c := t.opened.cluster
	defer c.setPlan(j, plan{})

	h := historySync{term: t, job: j, pause: firstPause}
	for ctx.Err() == nil && c.accepting.Err() == nil {
		wait := maxSleep // used if step panics
		c.contain(string(j.Name), func() { wait = t.step(ctx, j, &h) })
		if !c.sleep(ctx, wait) {
			return
		}
	}
}

// step reads or writes records if necessary, runs the job if it is due, and returns the time until the next step.
func (t *term) step(ctx context.Context, j *job, h *historySync) time.Duration {
	c := t.opened.cluster
	h.load(ctx)
	h.save(ctx)

	period := maxSleep
	if w, ok := t.opened.worker.(rechecker); ok {
		period = recheckPeriod
		t.recheck(ctx, j, w)
	}

	now := c.o.Now()
	p, ready := c.decide(j, now)
	wait := min(period, h.next.Sub(now))
	switch {
	case !ready || p.slot.IsZero():
		return wait
	case p.at.After(now):
		return min(wait, p.at.Sub(now))
	case t.run(ctx, j):
		return 0
	}
	return interruptedPause
}

// load reads the last record of a job from the stores, and sets j.isLoaded if the read succeeds.
func (t *term) load(ctx context.Context, j *job) error {
	if err := t.opened.readLast(ctx, j); err != nil {
		return err
	}

	c := t.opened.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	j.isLoaded = true
	return nil
}

// decide plans the next run of a job. ready is false if the job must wait until its records have been read.
func (c *cluster) decide(j *job, now time.Time) (p plan, ready bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	j.tick(now)
	past := j.pastRuns()
	if j.isLoaded && past.last != nil {
		isUnsaved := j.clusterID != c.observed.ID && c.lastSeen().Unsaved()
		past.needsRerun = c.failedElsewhere(past.last) || isUnsaved || c.lacksLineage(past.last)
	}

	j.plan = planNext(j.Job, j.jitter, past, now)
	if j.isExtraDue(j.plan, now) {
		j.plan = planUnscheduled(j.last, now)
		j.plan.isExtra = true
		j.plan.isForChange = j.wasForChange
	} else if c.isChangeDue(j, now) {
		j.plan = planUnscheduled(j.last, now)
		j.plan.isForChange = true
	}

	return j.plan, j.isLoaded || j.Name.Traits().Urgent
}

// failedElsewhere reports whether a run failed on another instance. The cause may be on that host only.
func (c *cluster) failedElsewhere(r *status.Record) bool {
	return !r.Passed && r.Instance != "" && r.Instance != c.o.Instance
}

func (c *cluster) setPlan(j *job, p plan) {
	c.mu.Lock()
	defer c.mu.Unlock()
	j.plan = p
}

// historySync keeps a job's history in sync with the stores. It reads the job's last record when this instance becomes active,
// and writes the records that no store has accepted yet.
type historySync struct {
	term    *term
	job     *job
	pause   time.Duration
	next    time.Time // when to read or write again
	lastErr string    // the last logged error, to avoid logging it again
}

// load reads the job's last record, unless it has been read since this instance became active. After a failed read, load does
// nothing until the retry pause has elapsed.
func (h *historySync) load(ctx context.Context) {
	c := h.term.opened.cluster
	now := c.o.Now()
	if c.isLoaded(h.job) || now.Before(h.next) {
		return
	}

	err := h.term.load(ctx, h.job)
	if err == nil {
		h.next = now
		return
	}
	if ctx.Err() != nil {
		return
	}

	if err.Error() != h.lastErr {
		h.lastErr = err.Error()
		c.log.Error("cannot read the job history", "job", h.job.Name, "error", err)
	}
	c.addTrouble(historyOf(h.job), err)

	h.next = c.o.Now().Add(h.pause)
	h.pause = min(2*h.pause, maxPause)
}

// save writes the records that no store has accepted, once a minute.
func (h *historySync) save(ctx context.Context) {
	c := h.term.opened.cluster
	if now := c.o.Now(); c.isLoaded(h.job) && !now.Before(h.next) {
		h.next = now.Add(flushPause)
		// Ignore the error. saveRecord has logged the first failed write, and the status page shows the later ones.
		_ = h.term.opened.flushRecords(ctx, h.job)
	}
}

func (c *cluster) isLoaded(j *job) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return j.isLoaded
}

// lacksLineage reports whether some store has no backup of the cluster's current lineage, while another store has received one
// since the given run. A lineage is an unbroken history of the cluster, and a restore starts a new one. c.mu must be held.
//
// The stores can differ in this way after a restore. The task that writes etcd's changes to a store then needs a new backup to
// start from, and saves that backup only to its own store.
func (c *cluster) lacksLineage(last *status.Record) bool {
	latest := c.lastSeen().Latest(status.Listed)
	if latest == nil || !latest.Started.After(last.Finished) || latest.Started.After(c.o.Now()) {
		return false
	}

	return slices.ContainsFunc(c.observed.Stores, func(s status.Store) bool {
		b := s.Latest(status.Listed)
		return b != nil && b.Lineage != latest.Lineage && b.Started.Before(latest.Started)
	})
}
