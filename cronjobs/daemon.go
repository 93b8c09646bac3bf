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
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
)

// DefaultGrace is the default of [Options.Grace] on the command line.
const DefaultGrace = 30 * time.Second

// Options configure a [Daemon].
type Options struct {
	Instance string // name of this instance, unique among all of them
	Version  string
	// Load reads the configuration. It is called at the start, where its error is returned by New, and
	// when the configuration may have changed, where its error keeps the current one in use.
	Load func() (*config.File, error)
	// Use is called with each accepted configuration, before it takes effect. May be nil.
	Use func(*config.File)
	// Try checks a cluster that is new or changed in a reloaded configuration. Its error rejects the whole
	// configuration. It is not called at the start: there, an error affects one cluster only. May be nil.
	Try func(*config.File, config.Cluster) error
	// Open returns the worker of a cluster. It is called again when the configuration of the cluster has
	// changed, after the old worker was closed. Its error affects only that cluster. After an error it is
	// called again, after growing pauses and with each reload.
	Open func(*config.File, config.Cluster) (Worker, error)
	// Elect returns the elector, which decides when this instance is active for the cluster. If it is nil,
	// this instance is always active.
	Elect func(config.Cluster, Candidate) Elector
	Grace time.Duration // for current runs at the end; 0: they are interrupted at once
	Now   func() time.Time
	Log   *slog.Logger
	// Ran is called with the record of each completed run, for metrics. This includes the runs of health
	// whose record is not stored. May be nil.
	Ran func(status.Record)
	// Tell is called with each event for webhooks: failures, recoveries and emergencies. May be nil.
	Tell func(notify.Event)
	// Deliver takes the place of Tell for the failure of a job, if the caller uses only [Daemon.Once]. It waits, and reports
	// whether the event was delivered. May be nil.
	Deliver func(notify.Event) bool
	// Passed is called after each successful run. May be nil.
	Passed func(cluster string, job config.Job)
}

// Candidate is what an [Elector] may ask this instance, and report to it.
type Candidate struct {
	Idle    func() bool      // no job runs that a handover would interrupt
	Fit     func() bool      // it reaches the members and all stores, and its backups do not keep failing
	Due     func() int       // see [election.Options]
	Taken   func(who string) // called each time that another instance is seen to be active
	Alarmed func()           // called each time that the lock is free, and an alarm forbids it; may be nil
	CutOff  func() bool      // see [election.Options]; may be nil
}

// Elector decides when this instance is active for one cluster. An [election.Elector] is one.
type Elector interface {
	// Run takes part in the election until ctx ends. It calls lead for each term, with a context that ends
	// with the term. The lock is released only after lead has returned.
	Run(ctx context.Context, lead func(context.Context, election.Term))
	// Active returns the name of the active instance, or "" if it is not known.
	Active() string
	// Trouble returns why this instance cannot take part, and since when. The error is nil if it can.
	Trouble() (since time.Time, err error)
}

// Daemon runs the jobs of all clusters of a configuration.
type Daemon struct {
	o       Options
	gate    gate
	retries *rate.Limiter

	reloading sync.Mutex // held by a reload

	mu       sync.Mutex
	running  bool
	ended    bool // no cluster may start any more
	file     *config.File
	loaded   time.Time
	fault    string // why the newest configuration was rejected
	clusters []*cluster
}

// New reads the configuration. It starts nothing.
func New(o Options) (*Daemon, error) {
	if o.Elect == nil {
		o.Elect = func(config.Cluster, Candidate) Elector { return always{o.Instance} }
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
		return nil, err // it names file and lines
	}
	o.Use(file)
	d.file, d.loaded = file, o.Now()
	d.gate.resize(file.Concurrency)
	for _, c := range file.Clusters {
		d.clusters = append(d.clusters, newCluster(d, file, c))
	}
	return d, nil
}

// always is the elector of an instance that has no others beside it.
type always struct{ instance string }

func (a always) Active() string { return a.instance }

func (always) Trouble() (time.Time, error) { return time.Time{}, nil }

func (a always) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	lead(ctx, election.Term{MayAct: ctx.Err})
}

// Run runs jobs until ctx ends, and then returns nil. Current runs may finish within [Options.Grace], and are
// interrupted after it. Run returns when all have ended. It is called once.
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
	d.reloading.Lock() // a reload may still wait for clusters of the old configuration
	defer d.reloading.Unlock()
	d.o.Log.Info("the daemon has ended", "instance", d.o.Instance)
	return nil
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

// isOpen reports whether the worker is open. Then there is an elector, too.
func (c *cluster) isOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.elector != nil
}
