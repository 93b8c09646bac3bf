// Package daemon assembles the daemon from its parts: package cronjobs, the watched configuration, the metrics, the webhooks
// and the HTTP server. It also checks a configuration against the real clusters and stores.
package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/cronjobs/metrics"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/page"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/cronjobs/server"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/exposed"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/status"
)

// LastWords is how long a stopping daemon waits for its events to be sent. The next active instance sends the alerts that were
// not delivered.
const LastWords = 5 * time.Second

// configPeriod is how often the daemon checks whether the configuration has changed. Kubernetes itself takes up to a minute to
// bring a changed ConfigMap to a pod.
const configPeriod = 10 * time.Second

// Options configure [New].
type Options struct {
	Config   string       // the path of the configuration file
	Jobs     jobs.Options // also provides the clock and the logger for the whole service
	Grace    time.Duration
	Elect    bool // run the jobs of a cluster only after winning its election
	Election Election

	// Single selects the job and the clusters for [Service.Once]. It is nil for a daemon.
	Single *config.Run

	// NoOverlap makes [Service.Once] wait while another run with this option does the same job for the same cluster. If the
	// job's next scheduled time comes first, the job is skipped. A cluster without endpoints does not wait.
	NoOverlap bool

	StopsQuietly bool // see [cronjobs.Options.StopsQuietly]

	// Offline makes [Service.Check] read only the configuration file.
	Offline bool

	// Load, if not nil, replaces the daemon's own way to read the configuration. Do not set it for [Service.Run].
	Load func() (*config.File, error)
}

// Election holds the durations of the leader election; see [election.Check].
type Election struct{ Lease, Renew, Retry time.Duration }

// Service is a daemon with its metrics, webhooks and server.
type Service struct {
	Options
	log   *slog.Logger
	watch *configWatch

	daemon  *cronjobs.Daemon
	metrics *metrics.Metrics
	notify  *notify.Notifier

	first   *config.File // the configuration at the start
	current atomic.Pointer[config.File]
	finders sync.Map // the *endpoints.Finder of each cluster in a single run, by cluster name

	started  time.Time
	alerters sync.Map // the *alerter of each cluster, by cluster name

	// reported is the set of events that the alerters have not processed yet. It holds two kinds of event: notices, and
	// recovery events of jobs that were already failing when the service started.
	reported sync.Map

	// wake triggers an immediate update of the alerts.
	wake chan struct{}
}

// New reads the configuration and returns a service that is not running yet.
func New(o Options) (*Service, error) {
	if o.Grace < 0 {
		return nil, fail.WithHint(fail.Usagef("--grace must not be negative, got %s", o.Grace),
			"use 0s to interrupt running jobs immediately")
	}
	if err := election.Check(o.Election.Lease, o.Election.Renew, o.Election.Retry); err != nil {
		return nil, err
	}

	now := o.Jobs.Now
	log := o.Jobs.Log
	s := &Service{Options: o, log: log, watch: &configWatch{path: o.Config, run: o.Single, files: fileReader{now: now}}}
	s.started = now()
	s.wake = make(chan struct{}, 1)
	s.metrics = metrics.New(s.fleet)
	s.metrics.Log = log
	s.notify = notify.New(notify.Options{
		Now: now, Log: log, Done: s.metrics.Notified, Accepted: s.accepted, StillTrue: s.stillTrue, Hint: s.hint,
	})

	c := cronjobs.Options{
		Instance: o.Jobs.Instance, Version: o.Jobs.Version,
		Load: s.watch.read, Use: s.use, Try: s.checkKeys, Open: s.open, Grace: o.Grace,
		Now: now, Log: log, Ran: s.metrics.Ran, Tell: s.report, Passed: s.notify.Ping, StopsQuietly: o.StopsQuietly,
	}
	if o.Single != nil {
		c.Deliver = s.deliver
	}
	if o.Offline {
		c.Load = func() (*config.File, error) { return config.Read(o.Config, config.WithoutSecrets()) }
		c.Use = func(f *config.File) { s.first = f }
	}
	if o.Load != nil {
		c.Load = o.Load
	}
	if o.Elect {
		c.Elect = s.elect
	}

	var err error
	s.daemon, err = cronjobs.New(c)
	return s, Titled(err)
}

// File returns the configuration at the start.
func (s *Service) File() *config.File { return s.first }

// fleet returns the state of all clusters. It must not be called before New has created the daemon.
func (s *Service) fleet() status.Fleet { return s.daemon.Fleet() }

// hint implements [notify.Options.Hint].
func (s *Service) hint(e notify.Event) advice.Hint {
	fleet := s.fleet()
	return fleet.Hint(e.Cluster, e.Hint)
}

// use applies a configuration to everything except the daemon itself.
func (s *Service) use(f *config.File) {
	s.notify.Use(f.Webhooks)
	s.current.Store(f)
	s.metrics.Use(f.Webhooks)
	for _, store := range f.Stores {
		exposed.Warn(s.log, store.URL)
	}

	if s.first == nil {
		s.first = f
	} else {
		WarnOfSchedules(s.log, f)
	}

	// A server section that has only moved to another line of the file is unchanged.
	running := s.first.Server
	configured := f.Server
	running.Line = 0
	configured.Line = 0
	if running != configured {
		s.log.Warn("restart the daemon to apply the changes in the server section", "file", f.Path)
	}
}

// WarnOfSchedules logs a warning for each schedule that probably does not run when its author expects.
func WarnOfSchedules(log *slog.Logger, f *config.File) {
	for _, c := range f.Clusters {
		for _, j := range c.Jobs {
			if err := schedule.Doubt(j.Spec); err != nil {
				log.Warn("a schedule may not run as intended", "cluster", c.Name, "job", j.Name, "why", err, "hint", fail.Hint(err))
			}
		}
	}
}

// checkKeys checks that the keys and the certificates of a cluster can be read.
func (s *Service) checkKeys(f *config.File, c config.Cluster) error {
	w, err := s.worker(f, c)
	if err != nil {
		return err
	}
	defer w.Close()
	return w.CheckFiles()
}

func (s *Service) open(f *config.File, c config.Cluster) (cronjobs.Worker, error) {
	w, err := s.worker(f, c)
	if err != nil { // a nil *jobs.Worker would become a non-nil interface value
		return nil, err
	}
	return w, nil
}

func (s *Service) worker(f *config.File, c config.Cluster) (*jobs.Worker, error) {
	o := s.Jobs
	o.Config = f.Path
	o.SpoolDir = f.SpoolDir
	o.Finder = s.fallbackFinder(c)
	return jobs.New(c, o)
}

// elector is an [election.Elector] whose registry follows the changes of the configuration.
type elector struct {
	*election.Elector
	registry *jobs.Registry
}

// Reconfigure keeps this instance in the election during a reload; see [cronjobs.Daemon.Reload].
func (e elector) Reconfigure(c config.Cluster) bool { return e.registry.Reconfigure(c) }

func (s *Service) elect(c config.Cluster, of cronjobs.Candidate) cronjobs.Elector {
	registry := s.registry(c)
	registry.Failures = of.Failures

	return elector{registry: registry, Elector: election.New(election.Options{
		Cluster: c.Name, Self: registry.Instance, Registry: registry,
		Idle: of.Idle, Fit: of.Fit, CutOff: of.CutOff, Stays: of.Stays, Due: of.Due, Taken: of.Taken, Alarmed: of.Alarmed,
		MayOverlap: of.MayOverlap,

		LeaseDuration: s.Election.Lease, RenewDeadline: s.Election.Renew, RetryPeriod: s.Election.Retry,
		Now: s.Jobs.Now, Log: s.log,
	})}
}

func (s *Service) registry(c config.Cluster) *jobs.Registry {
	self := s.Jobs.Instance
	if s.Single != nil {
		self += status.OnceSuffix
	}

	return jobs.NewRegistry(c, jobs.RegistryOptions{
		Instance: self, LeaseDuration: s.Election.Lease, RetryPeriod: s.Election.Retry, Now: s.Jobs.Now, Log: s.log,
		Finder: s.fallbackFinder(c), Rejection: func() string { return firstLine(s.daemon.Rejection()) },
		Backups: func() status.BackupReport { return s.daemon.BackupReport(c.Name) },
	})
}

// Run runs the daemon until ctx ends. Each signal on the channel reloads the configuration. The server and the webhooks remain
// active until the last job has ended.
func (s *Service) Run(ctx context.Context, reload <-chan os.Signal) error {
	if err := errorOrNil(checkServer(s.first)); err != nil {
		return Titled(err)
	}

	WarnOfSchedules(s.log, s.first)
	if slices.ContainsFunc(s.first.Clusters, func(c config.Cluster) bool { return !hasAlerting(s.first, c) }) {
		s.log.Warn(errNoAlerting.Error(), "hint", fail.Hint(errNoAlerting))
	}

	// The server and the webhooks have their own context, because they outlive the jobs.
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	working, stop := context.WithCancel(ctx)
	defer stop()

	var background errgroup.Group
	if o := s.server(); o.Config.Listen != "" {
		l, err := server.Listen(o)
		if err != nil {
			return err
		}
		background.Go(func() (err error) {
			defer stop() // if the server fails, the daemon exits so that its supervisor restarts it
			defer fail.Recover(s.log, &err)
			return server.Serve(serving, l, o)
		})
	}
	background.Go(func() error {
		s.logPanic(func() { s.notify.Run(serving, LastWords) })
		return nil
	})

	go s.logPanic(s.sweep)
	go s.runAlerters(working)
	go s.logPanic(func() { s.watchConfig(working, reload) }) // Run does not wait for this goroutine, because a file may hang

	err := s.daemon.Run(working)
	stopServing()
	return errors.Join(err, background.Wait())
}

// logPanic calls f and logs any panic, so that the rest of the service keeps running.
func (s *Service) logPanic(f func()) {
	var err error
	defer fail.Recover(s.log, &err)
	f()
}

// sweep removes the temporary directories that a killed process has left behind. The data directories of a rehearsal are not
// encrypted and contain every Secret of the cluster.
func (s *Service) sweep() {
	for _, dir := range throwaway.Sweep(cmp.Or(s.first.SpoolDir, os.TempDir())) {
		s.log.Info("removed files left behind by an interrupted rehearsal", "dir", dir)
	}
}

func (s *Service) server() server.Options {
	return server.Options{
		Config: s.first.Server, Page: page.Handler(s.fleet), Metrics: s.metrics.Handler(),
		Ready: s.daemon.Ready, Healthy: s.healthy, Now: s.Jobs.Now, Log: s.log,
	}
}

// healthy is the liveness check. It takes the same mutexes as the jobs, so it blocks if the daemon is deadlocked.
func (s *Service) healthy() error {
	s.fleet()
	return nil
}

// watchConfig reloads the configuration whenever it changes or a signal arrives.
func (s *Service) watchConfig(ctx context.Context, reload <-chan os.Signal) {
	ticker := time.NewTicker(configPeriod)
	defer ticker.Stop()

	for ctx.Err() == nil { // select alone may pick another ready channel after ctx has ended
		select {
		case <-ctx.Done():
			return
		case <-reload:
			s.log.Info("reading the configuration again: SIGHUP")
			s.watch.files.forget()
		case <-ticker.C:
			if !s.watch.changed() {
				continue
			}
			s.log.Info("reading the configuration again because it has changed")
		}

		s.Jobs.Stores.Renew()
		_ = s.daemon.Reload() // Reload logs its error, and the status shows it
	}
}
