package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// maxSleep is the longest sleep of a job's loop. It limits how late a slot is noticed after a clock change or a
	// suspend of the host.
	maxSleep = time.Minute

	// flushPause is the time between two attempts to write records that no store has accepted.
	flushPause = time.Minute

	// interruptedPause is the pause after a run that did not complete, which usually means that the term is ending.
	interruptedPause = time.Second
)

// term is a period during which this instance is active for the cluster.
type term struct {
	opened       *openCluster
	lock         election.Term // lock.Unlocked is set if an etcd alarm blocks the lock
	isConcurrent bool          // set for a run of [Daemon.Once] during which another instance may be active

	// onSuspicious reports a suspicious backup. It is set only by [Daemon.Once]. A running daemon finds suspicious
	// backups when it observes the stores.
	onSuspicious func(store string, b *status.Backup)
}

// lead runs the jobs and the captures until the term ends, and returns when all have stopped. Jobs of a cluster
// run concurrently, except the exclusive ones.
func (o *openCluster) lead(ctx context.Context, lock election.Term) {
	c := o.cluster
	t := &term{opened: o, lock: lock}

	c.mu.Lock()
	c.isActive = true
	c.saveFailed = false
	now := c.o.Now().Round(0) // drop the monotonic reading: slots follow the wall clock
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

	// Captures run even without the lock. If two instances capture at once, a conditional write rejects the duplicate segment.
	if w, ok := o.worker.(Capturer); ok {
		for _, store := range c.config.Capture {
			wg.Go(func() { t.capture(ctx, w, store) })
		}
	}

	wg.Wait()
	// Do not return before the term ends, because the elector would then call this function again.
	<-ctx.Done()

	c.mu.Lock()
	c.isActive = false
	clear(c.captures)
	c.mu.Unlock()
}

// allows reports whether a job may run in this term.
func (t *term) allows(name jobname.Name) bool { return !t.lock.Unlocked || name.Traits().Urgent }

// loop runs a job at its slots until the term ends or the cluster is stopped.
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

// load reads the last record of a job, and marks the job's records as loaded for this term.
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
	} else if c.isChangeDue(j, now) {
		j.plan = planUnscheduled(j.last, now)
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

// historySync reads the last record of a job at the start of a term, and writes the records that no store
// has accepted yet.
type historySync struct {
	term    *term
	job     *job
	pause   time.Duration
	next    time.Time // when to read or write again
	lastErr string    // the last logged error, to avoid logging it again
}

// load reads the job's last record once per term. After a failure, it does nothing until the retry pause has elapsed.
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
	c.addTrouble(string(h.job.Name), err)

	h.next = c.o.Now().Add(h.pause)
	h.pause = min(2*h.pause, maxPause)
}

// save writes the records that no store has accepted, once a minute.
func (h *historySync) save(ctx context.Context) {
	c := h.term.opened.cluster
	if now := c.o.Now(); c.isLoaded(h.job) && !now.Before(h.next) {
		h.next = now.Add(flushPause)
		_ = h.term.opened.flushRecords(ctx, h.job) // saveRecord logged the first failure, and the status page shows the error
	}
}

func (c *cluster) isLoaded(j *job) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return j.isLoaded
}

// lacksLineage reports whether a store has fallen behind since the given run: another store has received a backup of a new
// lineage (a new history of the cluster), and this store has only older lineages. c.mu must be held.
//
// This happens after a restore. The process that captures changes then needs a new backup to start from, and saves that backup
// only to the store that it writes to.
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
