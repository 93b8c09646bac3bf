package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
)

// DefaultGrace is the default of [Options.Grace] on the command line.
const DefaultGrace = 30 * time.Second

// Options configure a [Daemon].
type Options struct {
	Instance string // unique name of this instance
	Version  string

	// Load reads the configuration. [New] calls it and returns its error. Each reload calls it again, and keeps the
	// current configuration if it fails.
	Load func() (*config.File, error)

	// Use is called with each accepted configuration, before it takes effect. May be nil.
	Use func(*config.File)

	// Try checks a cluster that is new or changed in a reloaded configuration. An error rejects the whole configuration. Try is not
	// called at startup: the daemon then starts even if one cluster is faulty. May be nil.
	Try func(*config.File, config.Cluster) error

	// Open returns the worker of a cluster. When the cluster's configuration changes, the old worker is closed and Open
	// is called again. An error affects only that cluster. A failed Open is retried after growing pauses, and on each
	// reload.
	Open func(*config.File, config.Cluster) (Worker, error)

	// Elect returns the elector, which decides when this instance is active for the cluster. If Elect is nil, there is no
	// election, and this instance is always active.
	Elect func(config.Cluster, Candidate) Elector

	// Grace is how long running jobs may continue when a cluster is stopped. If it is 0, they are interrupted immediately.
	Grace time.Duration

	Now func() time.Time
	Log *slog.Logger

	// Ran is called with the record of each completed run, so that metrics can be updated. It is called even if the record is
	// not stored, as happens when the result of the health job is unchanged. May be nil.
	Ran func(status.Record)

	// Tell is called with each event for webhooks: failures, recoveries and emergencies. May be nil.
	Tell func(notify.Event)

	// Deliver sends the event for a failed job, waits, and reports whether the event was delivered. If set, it replaces
	// Tell for such events. It is meant for callers that use only [Daemon.Once]. May be nil.
	Deliver func(notify.Event) bool

	// StopsQuietly keeps [Daemon.Once] from recording and reporting a run whose context ends. It is for a run that a person watches.
	StopsQuietly bool

	// Passed is called after each successful run. May be nil.
	Passed func(cluster string, job config.Job)
}

// Candidate holds the callbacks with which an [Elector] queries and notifies this instance.
type Candidate struct {
	// Idle reports whether the cluster can be handed over without interrupting a job.
	Idle func() bool

	// Fit reports whether this instance reaches the members and all stores, and its backups do not keep failing.
	Fit func() bool

	// Due reports how overdue the next backup is; see [election.Options.Due].
	Due func() int

	// Taken is called each time the elector sees that another instance is active.
	Taken func(who string)

	// Alarmed is called each time the lock is free, but an etcd alarm prevents taking it. May be nil.
	Alarmed func()

	// CutOff reports whether this instance can do no work at all; see [election.Options.CutOff]. May be nil.
	CutOff func() bool

	// Stays reports whether a handover to the preferred instance would cost more than it gains; see [election.Options.Stays]. May
	// be nil.
	Stays func() bool

	// MayOverlap spares the wait before the first term; see [election.Options.MayOverlap].
	MayOverlap bool

	// Failures returns what the holder of the lock publishes for other processes; see [status.Failure]. May be nil.
	Failures func() []status.Failure
}

// Elector decides when this instance is active for one cluster. [election.Elector] implements it.
type Elector interface {
	// Run takes part in the election until ctx ends. Each time this instance becomes active, Run calls lead with a context that
	// ends when the instance must stop being active. The election lock is released only after lead has returned.
	Run(ctx context.Context, lead func(context.Context, election.Term))

	// Active returns the name of the active instance, or "" if it is not known.
	Active() string

	// Trouble returns the error that keeps this instance out of the election, and when the error began. The error is
	// nil if the instance can take part.
	Trouble() (since time.Time, err error)
}

// Daemon runs the jobs of all clusters of a configuration.
type Daemon struct {
	o       Options
	gate    gate
	retries *rate.Limiter

	reloading sync.Mutex // held during a reload

	mu        sync.Mutex
	running   bool
	ended     bool // set at shutdown, after which no cluster may start
	file      *config.File
	loaded    time.Time
	reloadErr string // why the newest configuration was rejected
	clusters  []*cluster
}

// New reads the configuration and returns a daemon that is not yet running.
func New(o Options) (*Daemon, error) {
	if o.Elect == nil {
		o.Elect = func(config.Cluster, Candidate) Elector { return alwaysActive{o.Instance} }
	}
	if o.Ran == nil {
		o.Ran = func(status.Record) {}
	}
	if o.Passed == nil {
		o.Passed = func(string, config.Job) {}
	}
	if o.Tell == nil {
		o.Tell = func(notify.Event) {}
	}
	if o.Use == nil {
		o.Use = func(*config.File) {}
	}
	if o.Try == nil {
		o.Try = func(*config.File, config.Cluster) error { return nil }
	}

	d := &Daemon{o: o, retries: newRetryBudget()}
	file, err := o.Load()
	if err != nil {
		return nil, err // the error already names the file and lines
	}

	o.Use(file)
	d.file = file
	d.loaded = o.Now()
	d.gate.resize(file.Concurrency)
	for _, c := range file.Clusters {
		d.clusters = append(d.clusters, newCluster(d, file, c))
	}
	return d, nil
}

// alwaysActive is an [Elector] that makes this instance active without an election.
type alwaysActive struct{ instance string }

func (a alwaysActive) Active() string { return a.instance }

func (alwaysActive) Trouble() (time.Time, error) { return time.Time{}, nil }

func (a alwaysActive) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	lead(ctx, election.Term{MayAct: ctx.Err})
}

// Run runs jobs until ctx ends. Running jobs then get [Options.Grace] to finish before they are interrupted. Run
// returns nil when all jobs have ended. It must be called only once.
func (d *Daemon) Run(ctx context.Context) error {
	d.mu.Lock()
	d.running = true
	for _, c := range d.clusters {
		c.start()
	}
	d.mu.Unlock()

	d.o.Log.Info("the daemon has started", "instance", d.o.Instance, "version", d.o.Version)
	<-ctx.Done()

	d.mu.Lock()
	d.ended = true
	clusters := d.clusters
	d.mu.Unlock()
	stopAll(clusters, d.o.Grace)

	// Wait for a reload that may still be stopping clusters of the old configuration.
	d.reloading.Lock()
	defer d.reloading.Unlock()

	d.o.Log.Info("the daemon has ended", "instance", d.o.Instance)
	return nil
}

func (d *Daemon) hasOneCluster() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.clusters) == 1
}

// stopAll stops clusters concurrently, and waits for them.
func stopAll(clusters []*cluster, grace time.Duration) {
	var wg fail.Group
	for _, c := range clusters {
		wg.Go(func() { c.stop(grace) })
	}
	wg.Wait()
}

// Ready returns an error unless the daemon runs and has started the jobs of at least one of its clusters.
// Failed jobs and overdue backups do not matter here: a restart of the daemon would not help.
func (d *Daemon) Ready() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	switch {
	case d.ended:
		return errors.New("ending")
	case !d.running:
		return errors.New("not started yet")
	}

	for _, c := range d.clusters {
		if c.isOpen() {
			return nil
		}
	}

	if len(d.clusters) == 0 {
		return nil
	}
	return fmt.Errorf("cannot start the jobs of any of the %d clusters", len(d.clusters))
}

// isOpen reports whether the cluster's worker is open. The cluster has an elector only while its worker is open.
func (c *cluster) isOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.elector != nil
}
