package cronjobs

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// The pause before a retry starts at firstPause, and doubles with each failure up to maxPause.
const (
	firstPause = 10 * time.Second
	maxPause   = 5 * time.Minute
)

// cluster holds the runtime state of a configured cluster. It is replaced when the cluster's configuration changes.
type cluster struct {
	o       *Options
	gate    *gate         // shared by all clusters of the daemon
	retries *rate.Limiter // shared by all clusters of the daemon
	file    *config.File
	config  config.Cluster
	since   time.Time // when this configuration of the cluster came into use
	log     *slog.Logger

	hasNoOthers func() bool // reports whether the daemon has no other cluster now

	lifecycle

	observeNow chan struct{} // requests an immediate observation
	exclusive  chan struct{} // semaphore that admits one exclusive job at a time; see [jobname.Traits]

	watcherState watcherState // state of the [watcher], which polls the etcd member on this host

	// mu guards the fields below, and lifecycle.started.
	mu sync.Mutex
	activity
	observations
	fitness
}

// lifecycle starts and stops the goroutines of a cluster.
type lifecycle struct {
	started   bool
	reopenNow chan struct{} // requests an immediate retry of opening the worker

	// accepting is canceled when the cluster begins to stop. No new attempt of a job starts afterward.
	accepting     context.Context
	stopAccepting context.CancelFunc

	// working is the context of running jobs. When the cluster stops, the jobs get a grace period to finish. working is
	// canceled after that period, which interrupts the jobs that are still running.
	working context.Context
	abort   context.CancelFunc

	// inFlight counts the running attempts and emergency backups. cluster.mu must be held to call Add.
	inFlight sync.WaitGroup

	done chan struct{} // closed when the cluster has stopped completely

	// candidacy is nil while this instance takes no part in the election. Only [cluster.run] uses it until done is closed.
	candidacy *candidacy

	isReplaced atomic.Bool // set before a cluster is stopped because its configuration has changed
}

// activity records which instance is active for a cluster, and what this instance is running.
type activity struct {
	elector     Elector
	isActive    bool      // whether this instance is the active instance
	activeSince time.Time // when this instance last became active
	inactivity  inactivity

	jobs            []*job                   // in the order of the configuration
	runningAttempts int                      // number of running job attempts, except those of frequent read-only jobs
	runningSaves    int                      // number of running attempts to take a backup
	captures        map[string]*captureState // by store name; empty unless this instance is active
	published       publication
}

// observations holds the last observed state of a cluster and its stores.
type observations struct {
	// observed is the latest observation. Its Stores field always has one entry per configured store, and no other entries.
	observed status.Observation
	troubles []status.Trouble
	change   voterChange

	emergency      *status.Emergency
	localHasLeader bool

	lostSince      time.Time // when this instance first reported the current data loss; zero if it has reported none
	lostNotifiedAt time.Time // when the last event about the data loss was sent
}

// fitness records the failures that decide whether this instance should leave a cluster to another instance.
type fitness struct {
	reachErr error         // the result of the last check
	impaired failureStreak // checks that reached no member, or failed to read at least one store
	cutOff   failureStreak // checks that reached no member, or could read no store at all

	// failingSince is when this instance's snapshots began to fail. It is zero if the last snapshot passed.
	failingSince time.Time

	// ineligibleUntil is the time until which this instance should leave the snapshots to another instance.
	ineligibleUntil time.Time

	saveFailed bool   // whether this instance's last attempt to take a backup failed
	failedPeer string // if the last snapshot ran on another instance and failed, the name of that instance
}

func newCluster(d *Daemon, file *config.File, cc config.Cluster) *cluster {
	c := &cluster{
		o:           &d.o,
		gate:        &d.gate,
		retries:     d.retries,
		hasNoOthers: d.hasOneCluster,
		file:        file,
		config:      cc,
		since:       d.o.Now(),
		log:         d.o.Log.With("cluster", cc.Name),
		lifecycle:   lifecycle{reopenNow: make(chan struct{}, 1), done: make(chan struct{})},
		observeNow:  make(chan struct{}, 1),
		exclusive:   make(chan struct{}, 1),
		activity:    activity{captures: make(map[string]*captureState)},
	}

	c.accepting, c.stopAccepting = context.WithCancel(context.Background())
	c.working, c.abort = context.WithCancel(context.Background())

	c.observed.Stores = c.stores(nil)
	for _, j := range cc.Jobs {
		c.jobs = append(c.jobs, newJob(cc.Name, j, c.since))
	}
	return c
}

// start runs the cluster in the background. It does nothing if the cluster was already started or stopped.
func (c *cluster) start() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.started {
		c.started = true
		go c.run()
	}
}

// run runs the cluster until it is stopped. If its worker cannot be opened, or a panic ends its work, it tries again
// after a pause.
func (c *cluster) run() {
	defer close(c.done)
	defer func() {
		if !c.keepsCandidacy() {
			c.contain("election", c.resign)
		}
	}()

	for pause := firstPause; c.accepting.Err() == nil; pause = min(2*pause, maxPause) {
		what, err := c.runOnce()
		if err == nil {
			return
		}

		c.log.Error("the cluster's jobs are not running", "error", err, "pause", pause)
		c.contain("election", c.resign) // another instance may be able to run the jobs
		c.markNotRunning(what, err)
		c.checkActive()

		select {
		case <-time.After(pause):
		case <-c.reopenNow:
		case <-c.accepting.Done():
		}
	}
}

// keepsCandidacy reports whether the cluster is stopping, and leaves its candidacy to its successor.
func (c *cluster) keepsCandidacy() bool { return c.isReplaced.Load() && c.accepting.Err() != nil }

// runOnce opens the worker and runs the cluster until it is stopped. On failure, it returns the error and a label that says what
// has failed, for [status.Trouble].
func (c *cluster) runOnce() (what string, err error) {
	defer fail.Recover(c.log, &err)
	// Set the label now, so that it is also returned if the code below panics.
	what = "cluster"

	o, err := c.openOnce()
	if err != nil {
		return "configuration", err
	}
	defer o.worker.Close()

	o.run()
	return what, nil
}

// contain calls f and recovers from a panic in it. The panic is logged, and shown as a problem of this cluster.
func (c *cluster) contain(what string, f func()) {
	err := func() (err error) {
		defer fail.Recover(c.log, &err)
		f()
		return nil
	}()
	if err != nil {
		c.addTrouble(what, err)
	}
}

func (c *cluster) openOnce() (o *openCluster, err error) {
	defer fail.Recover(c.log, &err)

	w, err := c.o.Open(c.file, c.config)
	if err != nil {
		return nil, err
	}
	return newOpenCluster(c, w), nil
}

// retryNow wakes [cluster.run] if it is pausing after a failure, so that it opens the cluster's worker again immediately.
func (c *cluster) retryNow() { signal(c.reopenNow) }

// signal sends on ch without blocking. If a signal is already pending, the new signal is dropped.
func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// stop stops this instance's work for the cluster, and returns when all of that work has ended. Running jobs get the given
// grace period to finish. The election lock is released after the jobs have ended, unless the cluster is being replaced. stop
// may be called several times.
func (c *cluster) stop(grace time.Duration) {
	c.mu.Lock()
	c.stopAccepting()
	if !c.started { // prevent a later start
		c.started = true
		close(c.done)
	}
	c.mu.Unlock()

	idle := make(chan struct{})
	go func() {
		c.inFlight.Wait()
		close(idle)
	}()
	select {
	case <-idle:
	case <-time.After(grace):
		c.log.Warn("interrupting the jobs that are still running", "grace", grace)
	}

	c.abort()
	<-c.done
	<-idle
}

// accept registers new work in c.inFlight, so that stop waits for the work. It returns false if the cluster is stopping.
func (c *cluster) accept() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.accepting.Err() != nil {
		return false
	}
	c.inFlight.Add(1)
	return true
}

// isIdle reports whether this instance can hand the cluster over to another instance. Two things prevent a handover.
//
// The first is a running attempt of a job. A job that is pausing between two attempts does not prevent a handover. If this
// instance keeps failing to take snapshots, or to reach the members or stores, a handover may interrupt a running attempt. Even
// then, it never interrupts a backup that is expected to succeed.
//
// The second is a job result that no store has accepted yet, because the other instance would repeat that run. After
// maxRecordWait, the handover is allowed anyway, because the other instance may be able to reach the store.
func (c *cluster) isIdle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.o.Now()
	if c.isSaving() {
		return false
	}
	if c.impaired.isLasting(now) {
		return true
	}

	mayInterrupt := c.runningAttempts == 0 || now.Before(c.ineligibleUntil)
	awaitsStore := func(j *job) bool { return len(j.unsaved) > 0 && !j.hasStuckRecord(now) }
	return mayInterrupt && !slices.ContainsFunc(c.jobs, awaitsStore)
}

// isSaving reports whether a backup is running and is expected to succeed. While that is true, this instance does not hand the
// cluster over to another instance. c.mu must be held.
//
// A backup is expected to succeed unless the previous attempt failed. This holds even if the periodic checks cannot reach the
// members or the stores. The load of the backup itself may make those checks fail, and an instance that took over would have
// the same problem.
func (c *cluster) isSaving() bool { return c.runningSaves > 0 && !c.saveFailed }

// takeoverMargin applies during an etcd alarm, when instances may take turns to try an overdue backup. Each turn lasts for the
// snapshot job's deadline plus takeoverMargin. The margin is long enough for the waiting instances to notice a new backup in
// the stores.
const takeoverMargin = 15 * time.Minute

// overdueTurns returns how long the next backup has been overdue, measured in turns. During an etcd alarm, instances may try
// the backup one after another. A turn is the time that one instance gets before the next one tries.
//
// The delay is measured from the backups in the stores, not from the job's history. Several instances may be taking backups,
// but the history stores only one instance's result for each scheduled time.
func (c *cluster) overdueTurns() int {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.o.Now()
	j := c.job(jobname.Snapshot)
	if j == nil || !slices.ContainsFunc(c.observed.Stores, func(s status.Store) bool { return s.InSight(now) }) {
		return 0
	}

	// Do not count the time before this instance started as part of the backup's delay. All instances may have been down and
	// then started together, for example after an update. In that case, no instance had a chance to take the backup earlier.
	from := j.since
	if b := c.lastSeen().Newest(); b != nil {
		slot := j.Schedule.Next(b.Started)
		if slot.IsZero() {
			return 0
		}
		if at := slot.Add(j.jitter); at.After(from) {
			from = at
		}
	}

	return max(0, int(now.Sub(from)/(j.Deadline+takeoverMargin)))
}

// active returns the name of the active instance, or "" if it is not known.
func (c *cluster) active() string {
	c.mu.Lock()
	e := c.elector
	c.mu.Unlock()

	if e == nil {
		return ""
	}
	return e.Active()
}

// inherit copies the state of the stopped cluster that c replaces: its last observation, its unsaved records, and any ongoing
// outage. The observation is shown until a new observation replaces it.
func (c *cluster) inherit(old *cluster) {
	old.mu.Lock()
	defer old.mu.Unlock()

	c.observed = old.observed
	c.troubles = old.troubles
	c.inactivity = old.inactivity

	// Forget the state of a store whose name now refers to another URL.
	hasMoved := func(s status.Store) bool { return c.urlOf(s.Name) != old.urlOf(s.Name) }
	unmoved := slices.DeleteFunc(slices.Clone(old.observed.Stores), hasMoved)
	c.observed.Stores = c.stores(unmoved)

	for _, j := range c.jobs {
		if before := old.job(j.Name); before != nil {
			j.last = before.last
			j.resultSince = before.resultSince
			j.unsaved = before.unsaved
			j.failure = before.failure
			j.notifiedSlot = before.notifiedSlot
			j.notifiedAttempt = before.notifiedAttempt
			j.clusterID = before.clusterID
			if j.schedule() == before.schedule() {
				j.since = before.since
			}
		}
	}

	if c.config.Local == old.config.Local {
		c.watcherState = old.watcherState
		c.emergency = old.emergency
		c.localHasLeader = old.localHasLeader
	}
}

// job returns the job with the given name, or nil if the job is not scheduled.
func (c *cluster) job(name jobname.Name) *job {
	for _, j := range c.jobs {
		if j.Name == name {
			return j
		}
	}
	return nil
}

// untilStopping returns a context that ends when ctx ends or the cluster begins to stop.
func (c *cluster) untilStopping(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.accepting, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// sleep waits for d. It returns false if ctx ends or the cluster is stopped.
func (c *cluster) sleep(ctx context.Context, d time.Duration) bool {
	waiting, cancel := c.untilStopping(ctx)
	defer cancel()
	// Ignore the error of Sleep. The return statement checks both contexts that can end the sleep early.
	_ = timer.Sleep(waiting, d)
	return ctx.Err() == nil && c.accepting.Err() == nil
}
