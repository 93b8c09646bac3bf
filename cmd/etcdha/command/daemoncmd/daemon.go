// Package daemoncmd has the commands that run and check the daemon, and that print its objects for Kubernetes.
package daemoncmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/status/jobname"
)

// Name is the name of the command that runs the daemon.
const Name = "daemon"

// daemonOptions are the flags of the daemon.
type daemonOptions struct {
	once        string          // name of the job to run once
	clusters    cli.StringSlice // only with --once
	accept      string          // only with --once
	noOverlap   bool            // only with --once
	grace       time.Duration
	leaderElect bool
	service     serviceOptions
	format      option.Format // only with --once

	result onceResult
}

// serviceOptions are the flags that the commands daemon and daemon check share.
type serviceOptions struct {
	config   string
	instance string
	election daemon.Election
}

// Command returns etcdha daemon.
func Command() *cli.Command {
	o := new(daemonOptions)
	return &cli.Command{
		Name:  Name,
		Usage: "run scheduled backups and other jobs for one or more clusters",
		UsageText: `etcdha daemon --config etcdha.yaml
etcdha daemon --config etcdha.yaml --once snapshot`,
		Description: `Run it on every control-plane node: for each cluster, one instance is active, and another
one takes over when it fails. The configuration is read again when it changes, and on
SIGHUP; an invalid configuration is ignored. See docs/daemon.md.`,
		Flags: slices.Concat([]cli.Flag{
			configFlag(&o.service.config),
			&cli.StringFlag{Name: cmdline.OnceFlag, Destination: &o.once, Usage: "run this `JOB` now, with its retries, and exit; for CronJobs"},
			&cli.StringSliceFlag{Name: "cluster", Destination: &o.clusters,
				Usage: "with --once: `NAME` of the cluster; may be repeated (default: all clusters that define the job)"},
			&cli.StringFlag{
				Name:        "accept",
				Destination: &o.accept,
				Usage: "with --once verify-foreign: `NAME` of a snapshot to accept. A snapshot with missing data is marked suspicious; " +
					"accept it if you deleted that data on purpose",
			},
			&cli.BoolFlag{
				Name:        "no-overlap",
				Destination: &o.noOverlap,
				Usage:       "with --once: wait while another run with this flag does the same job, and skip the job if its next run is due first",
			},
			&cli.DurationFlag{
				Name:        "grace",
				Destination: &o.grace,
				Value:       cronjobs.DefaultGrace,
				Usage:       "`TIME` to wait for running jobs to finish when the daemon stops",
			},
			o.service.instanceFlag(), cmdline.DryRunFlag(), o.format.ResultFlag(),
			&cli.BoolFlag{Name: "leader-elect", Destination: &o.leaderElect, Value: true,
				Usage: "run a cluster's jobs only while this instance is the cluster's active daemon"},
		}, o.service.electionFlags()),
		Action:      cmdline.Action(runWithResult, o),
		Subcommands: []*cli.Command{daemonCheckCommand(), daemonManifestCommand()},
	}
}

func configFlag(config *string) cli.Flag {
	return &cli.StringFlag{Name: "config", Destination: config,
		Usage: "`FILE` with clusters, stores and schedules; docs/daemon-config.md describes every setting", EnvVars: []string{"ETCDHA_CONFIG"}}
}

// findConfig returns the path of the configuration: the given path, or else the systemd service's default.
func findConfig(given string) (string, error) {
	if given == "" && !option.HasDefaultConfig() {
		return "", fail.WithHint(fail.Usagef("no configuration given"),
			"pass --config FILE or set ETCDHA_CONFIG; etcdha init writes %s, which is used by default. "+
				"Only root can read that file, so if it exists, run this command as root", option.DefaultConfig)
	}
	return cmp.Or(given, option.DefaultConfig), nil
}

var defaultElection = daemon.Election{
	Lease: election.DefaultLeaseDuration,
	Renew: election.DefaultRenewDeadline,
	Retry: election.DefaultRetryPeriod,
}

// NewService returns a daemon that runs inside another command. This daemon takes no part in the election among the daemons,
// and logs only warnings. singleRun selects one job to run, and may be nil.
func NewService(c *cmdline.Call, file string, singleRun *config.Run) (*daemon.Service, error) {
	options, err := (&serviceOptions{config: file, election: defaultElection}).complete(c)
	if err != nil {
		return nil, err
	}

	options.Elect = false
	options.Single = singleRun
	options.StopsQuietly = true
	options.Jobs.Log = console.NewLog(c.Stderr, c.PlainLog, &slog.HandlerOptions{Level: slog.LevelWarn})
	options.Load = func() (*config.File, error) {
		f, err := config.Read(file, config.Options{Run: singleRun})
		if err != nil {
			return nil, err
		}

		endpoints.Fit(f, file == option.DefaultConfig)
		for i := 0; singleRun != nil && i < len(f.Clusters); i++ {
			// A single run of a job cannot write a change log. Turn the change log off, so that the daemon does not warn
			// about this.
			f.Clusters[i].Capture = nil
		}
		return f, nil
	}

	return daemon.New(options)
}

func (o *serviceOptions) instanceFlag() cli.Flag {
	return &cli.StringFlag{
		Name:        "instance",
		Destination: &o.instance,
		Usage:       "unique `NAME` of this daemon instance (default: host name)",
		EnvVars:     []string{"ETCDHA_INSTANCE"},
	}
}

func (o *serviceOptions) electionFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{
			Name:        "leader-elect-lease-duration",
			Destination: &o.election.Lease,
			Value:       election.DefaultLeaseDuration,
			Usage:       "`TIME` after which a lease that is not renewed expires, in whole seconds",
		},
		&cli.DurationFlag{
			Name:        "leader-elect-renew-deadline",
			Destination: &o.election.Renew,
			Value:       election.DefaultRenewDeadline,
			Usage:       "`TIME` the active daemon keeps trying to renew its lease before it stops its jobs",
		},
		&cli.DurationFlag{
			Name:        "leader-elect-retry-period",
			Destination: &o.election.Retry,
			Value:       election.DefaultRetryPeriod,
			Usage:       "`TIME` between attempts to acquire or renew the lease",
		},
	}
}

// complete converts the flags to the daemon's options, and fills in the defaults.
func (o *serviceOptions) complete(c *cmdline.Call) (daemon.Options, error) {
	file, err := findConfig(o.config)
	if err != nil {
		return daemon.Options{}, err
	}
	etcd, err := cmdline.EtcdCommand("")
	if err != nil {
		return daemon.Options{}, err
	}
	guard, err := cmdline.OwnGuard()
	if err != nil {
		return daemon.Options{}, err
	}

	instance := o.instance
	if instance == "" {
		if instance, err = os.Hostname(); err != nil {
			return daemon.Options{}, err
		}
	}

	return daemon.Options{
		Config: file, Grace: cronjobs.DefaultGrace, Elect: true, Election: o.election,
		Jobs: jobs.Options{
			Instance:      instance,
			MemberCommand: etcd,
			GuardCommand:  guard,
			Stores:        jobs.NewStores(),
			Version:       c.Version,
			Random:        cmdline.Random,
			Now:           cmdline.Now,
			Log:           c.Log,
		},
	}, nil
}

func runDaemon(ctx context.Context, c *cmdline.Call, o *daemonOptions) error {
	once := c.IsSet(cmdline.OnceFlag) // true even if the value is empty
	var reload <-chan os.Signal
	if !once {
		// Catch SIGHUP before reading the configuration, so that no later change is missed.
		reload = hangups()
	}

	options, err := o.service.complete(c)
	if err != nil {
		return err
	}
	if o.accept != "" && o.once != string(jobname.VerifyForeign) {
		return fail.WithHint(fail.Usagef("--accept requires --once verify-foreign"),
			"to accept a backup that etcdha took, run: %s", advice.Command("etcdha snapshot accept ID"))
	}

	if o.noOverlap && !once {
		return fail.WithHint(fail.Usagef("--no-overlap requires --once"), "a daemon's runs of one job never overlap")
	}

	options.Grace = o.grace
	options.NoOverlap = o.noOverlap
	options.Elect = o.leaderElect
	options.Jobs.AcceptForeign = o.accept
	options.Jobs.SaveMembers = endpoints.HasStateDir(options.Config)
	if once {
		options.Single = &config.Run{Job: jobname.Name(o.once), Clusters: o.clusters.Value()}
		options.Jobs.RequiresKeys = true
	}

	s, err := daemon.New(options)
	if err != nil {
		if once && !c.DryRun {
			daemon.ReportNotRun(options, err)
		}
		return err
	}

	if c.Would("run %s for %s", cmp.Or(o.once, "the jobs"), english.Plural(len(s.File().Clusters), "cluster", "")) {
		return nil
	}

	if once {
		return runOnce(ctx, c, s, &o.result)
	}
	if c.IsTyped("cluster") {
		return fail.WithHint(fail.Usagef("--cluster requires --once"),
			"without --once, the daemon runs the jobs of all configured clusters")
	}
	return s.Run(ctx, reload)
}

func runOnce(ctx context.Context, c *cmdline.Call, s *daemon.Service, result *onceResult) error {
	width := 0 // length of the longest cluster name
	for _, cluster := range s.File().Clusters {
		width = max(width, len(cluster.Name))
	}

	return s.Once(ctx, func(r daemon.Outcome) {
		result.add(c, r)
		if r.Err != nil {
			fmt.Fprintf(c.Stdout, "%s  %-*s  %s\n", console.Paint(c.Stdout, console.Red, "FAIL"), width, r.Cluster, s.Single.Job)
			return
		}
		if r.IsSkipped {
			fmt.Fprintf(c.Stdout, "%s  %-*s  %s\n", console.Paint(c.Stdout, console.Yellow, "skip"), width, r.Cluster, text.Line(r.Summary))
			return
		}
		fmt.Fprintf(c.Stdout, "%s  %-*s  %s%s\n",
			console.Paint(c.Stdout, console.Green, "ok  "), width, r.Cluster, text.Line(r.Summary), console.Elapsed(c.Stdout, r.Took))
	})
}

// hangups returns a channel that receives SIGHUP, and buffers one signal. The signal stays caught until the process
// exits, so that it cannot kill the process while the last jobs finish.
func hangups() <-chan os.Signal {
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.SIGHUP)
	return asked
}
