package cronjobs

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// Pauses between attempts after a failure. Each is twice the one before.
const (
	firstPause = 10 * time.Second
	maxPause   = 5 * time.Minute
)

// cluster is a cluster of the configuration. When its configuration changes, a new one replaces it.
type cluster struct {
	o       *Options
	gate    *gate         // of the daemon
	retries *rate.Limiter // of the daemon
	file    *config.File
	config  config.Cluster
	since   time.Time // when this configuration of the cluster came into use
	log     *slog.Logger

	lifecycle

	look      chan struct{} // observe at once
	exclusive chan struct{} // has room for one exclusive job, see [jobname.Traits]

	vigil vigil // state of the watcher of the member on this host

	// mu guards the fields below, and lifecycle.started.
	mu sync.Mutex
	activity
	observations
	fitness
}

// lifecycle starts and stops the goroutines of a cluster.
type lifecycle struct {
	started bool
	again   chan struct{} // open the worker again at once

	accepting context.Context // ends first: no attempt starts after that
	refuse    context.CancelFunc
	working   context.Context // ends after the grace period, and interrupts what still runs
	abort     context.CancelFunc

	going sync.WaitGroup // current attempts and emergency backups; added to under cluster.mu
	done  chan struct{}  // closed when everything has ended
}

// activity records which instance is active for a cluster, and the work of this instance.
type activity struct {
	elector Elector
	here    bool // this instance is active
	absence absence

	jobs     []*job                     // in the order of the configuration
	trying   int                        // current attempts, without those of a watch
	saving   int                        // attempts to take a backup that run now
	captures map[string]*status.Capture // by store; empty unless this instance is active
}

// observations holds what this instance has last seen of a cluster and its stores.
type observations struct {
	observed status.Observation // has exactly the stores of the configuration
	troubles []status.Trouble
	change   voterChange

	emergency *status.Emergency
	led       bool // the member on this host has a leader

	lostSince time.Time // since when this instance has told that the cluster has lost its data; zero: it has not
	lostTold  time.Time // when the last event about it was sent
}

// fitness records the failures that decide whether this instance should leave a cluster to another instance.
type fitness struct {
	impaired lapse // the members or a store cannot be reached
	cutOff   lapse // no backup is possible for that reason

	failed     time.Time // first of the latest failed snapshots in a row of this instance; zero: the last one passed
	unfit      time.Time // until then another instance should take snapshots
	saveFailed bool      // the last attempt of this instance has failed
	failedPeer string    // the other instance on which the last snapshot has failed
}

func newCluster(d *Daemon, file *config.File, cc config.Cluster) *cluster {
	c := &cluster{
		o:         &d.o,
		gate:      &d.gate,
		retries:   d.retries,
		file:      file,
		config:    cc,
		since:     d.o.Now(),
		log:       d.o.Log.With("cluster", cc.Name),
		lifecycle: lifecycle{again: make(chan struct{}, 1), done: make(chan struct{})},
		look:      make(chan struct{}, 1),
		exclusive: make(chan struct{}, 1),
		activity:  activity{captures: make(map[string]*status.Capture)},
	}

	c.accepting, c.refuse = context.WithCancel(context.Background())
	c.working, c.abort = context.WithCancel(context.Background())
	c.observed.Stores = c.stores(nil)
	for _, j := range cc.Jobs {
		c.jobs = append(c.jobs, newJob(cc.Name, j, c.since))
	}
	return c
}

// start starts the cluster once. It does nothing after stop.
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
	for pause := firstPause; c.accepting.Err() == nil; pause = min(2*pause, maxPause) {
		what, err := c.runOnce()
		if err == nil {
			return
		}
		c.log.Error("the cluster's jobs are not running", "error", err, "pause", pause)
		c.unseen(what, err)
		c.checkActive()
		select {
		case <-time.After(pause):
		case <-c.again:
		case <-c.accepting.Done():
		}
	}
}

// runOnce opens the worker, and returns a nil error when the cluster was stopped. Otherwise it returns what
// failed as well, for [status.Trouble].
func (c *cluster) runOnce() (what string, err error) {
	defer fail.Recover(c.log, &err)
	what = "cluster" // also after a panic
	o, err := c.openOnce()
	if err != nil {
		return "configuration", err
	}
	defer o.worker.Close()
	o.run()
	return what, nil
}

// contain calls f. A panic is logged, and shown as a problem of this cluster.
func (c *cluster) contain(what string, f func()) {
	err := func() (err error) {
		defer fail.Recover(c.log, &err)
		f()
		return nil
	}()
	if err != nil {
		c.trouble(what, err)
	}
}

func (c *cluster) openOnce() (o *opened, err error) {
	defer fail.Recover(c.log, &err)
	w, err := c.o.Open(c.file, c.config)
	if err != nil {
		return nil, err
	}
	return newOpened(c, w), nil
}

// hurry makes run try again at once.
func (c *cluster) hurry() { signal(c.again) }

// signal never blocks: one pending signal is enough.
func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// stop stops the cluster, and returns when everything has ended. Current runs may finish within
// the grace period. The lock is released last. stop may be called several times.
func (c *cluster) stop(grace time.Duration) {
	c.mu.Lock()
	c.refuse()
	if !c.started { // start does nothing from now on
		c.started = true
		close(c.done)
	}
	c.mu.Unlock()
	idle := make(chan struct{})
	go func() {
		c.going.Wait()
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

// accept adds one to going, for which stop waits. It returns false if the cluster is being stopped.
func (c *cluster) accept() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.accepting.Err() != nil {
		return false
	}
	c.going.Add(1)
	return true
}

// idle reports whether this instance can hand the cluster over to another one. It cannot while a run
// would be interrupted, or while a new record waits for a store: without the record, the other instance
// would run the slot again. It can between two attempts, and when a record has waited for long, since
// the other instance may reach the store. An instance that is not fit can, unless it is taking a backup.
func (c *cluster) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Now()
	if c.isSaving() {
		return false
	}
	if c.impaired.isLasting(now) {
		return true
	}
	return (c.trying == 0 || now.Before(c.unfit)) && !slices.ContainsFunc(c.jobs, func(j *job) bool { return len(j.unsaved) > 0 && !j.stuck(now) })
}

// isSaving reports whether a backup runs that is expected to succeed. Failed checks do not end it: its own load may be their
// cause, and would be on the next host as well. c.mu is held.
func (c *cluster) isSaving() bool { return c.saving > 0 && !c.saveFailed }

// standIn is longer than it takes until other instances see a new backup.
const standIn = 15 * time.Minute

// due returns how many instances, one after the other, had enough time to take the backup that is due and that no
// store has. It looks at backups, not at records: a record is about one instance, and several may act.
func (c *cluster) due() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Now()
	j := c.job(jobname.Snapshot)
	if j == nil || !slices.ContainsFunc(c.observed.Stores, func(s status.Store) bool { return s.InSight(now) }) {
		return 0
	}
	from := j.since // others may have started then as well, as after an update of all
	if b := c.seen().Newest(); b != nil {
		slot := j.Schedule.Next(b.Started)
		if slot.IsZero() {
			return 0
		}
		if at := slot.Add(j.jitter); at.After(from) {
			from = at
		}
	}
	return max(0, int(now.Sub(from)/(j.Deadline+standIn)))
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

// inherit takes over the state of old, which was stopped: the last observation, shown until there is a
// new one, records that no store has accepted yet, and a current outage.
func (c *cluster) inherit(old *cluster) {
	old.mu.Lock()
	defer old.mu.Unlock()
	c.observed, c.troubles, c.absence = old.observed, old.troubles, old.absence
	c.observed.Stores = c.stores(slices.DeleteFunc(slices.Clone(old.observed.Stores), func(s status.Store) bool {
		return c.urlOf(s.Name) != old.urlOf(s.Name) // another store has the name now
	}))
	for _, j := range c.jobs {
		if before := old.job(j.Name); before != nil {
			j.last, j.failing, j.unsaved, j.told, j.life = before.last, before.failing, before.unsaved, before.told, before.life
			if j.schedule() == before.schedule() {
				j.since = before.since
			}
		}
	}
	if c.config.Local == old.config.Local {
		c.vigil, c.emergency, c.led = old.vigil, old.emergency, old.led
	}
}

// job returns the job with a name, or nil if it is not scheduled.
func (c *cluster) job(name jobname.Name) *job {
	for _, j := range c.jobs {
		if j.Name == name {
			return j
		}
	}
	return nil
}

// untilRefused returns a context that ends with ctx, or when the cluster accepts no more attempts.
func (c *cluster) untilRefused(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.accepting, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// sleep waits for d. It returns false if ctx ends or the cluster is stopped.
func (c *cluster) sleep(ctx context.Context, d time.Duration) bool {
	waiting, cancel := c.untilRefused(ctx)
	defer cancel()
	_ = timer.Sleep(waiting, d) // the contexts below say why it ended
	return ctx.Err() == nil && c.accepting.Err() == nil
}
