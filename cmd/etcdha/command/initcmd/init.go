// Package initcmd has etcdha init, which leads from nothing to a protected cluster. Each step keeps what an earlier run has
// made, so that the command can be repeated.
package initcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/daemoncmd"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
)

// initOptions are the flags of init.
type initOptions struct {
	config, recoveryKey string
	webhook, template   string
	pingURL             string
	print               string
	store               option.Store
	etcd                option.Connection
}

// Values of --print.
const (
	printValues = "values"
	printPolicy = "policy"
)

// Command returns etcdha init.
func Command() *cli.Command {
	o := new(initOptions)
	return &cli.Command{
		Name:  "init",
		Usage: "set up scheduled, encrypted and rehearsed backups of the cluster on this host",
		UsageText: `etcdha init --store s3://backups/etcd
etcdha init --store s3://backups/etcd --print policy`,
		Description: `It finds etcd, checks the store, makes two keys, and writes a configuration. Then it takes
a backup, rehearses it, and prints the lines that start the service. The credentials of
the store come from the usual variables. It overwrites nothing, and can be repeated.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "webhook", Destination: &o.webhook, Action: cmdline.NotEmpty("webhook"), Usage: "`URL` that is told of failures", EnvVars: []string{"ETCDHA_WEBHOOK"}},
			&cli.StringFlag{Name: "webhook-template", Destination: &o.template, Action: cmdline.OneOf("webhook-template", "slack", "teams", "alertmanager"), Usage: "`slack`, teams or alertmanager (default: the event as JSON)"},
			&cli.StringFlag{
				Name:        "ping-url",
				Destination: &o.pingURL,
				Action:      cmdline.NotEmpty("ping-url"),
				Usage:       "`URL` of a dead man's switch, called after each backup",
				EnvVars:     []string{"ETCDHA_PING_URL"},
			},
			&cli.StringFlag{Name: "recovery-key", Destination: &o.recoveryKey, Value: "etcdha-recovery-key.txt", Action: cmdline.NotEmpty("recovery-key"), Usage: "`FILE` for the key that you take away; the old key brings a lost installation back"},
			&cli.StringFlag{Name: "config", Destination: &o.config, Value: option.DefaultConfig, Action: cmdline.NotEmpty("config"), Usage: "`FILE` to write", EnvVars: []string{"ETCDHA_CONFIG"}},
			&cli.StringFlag{Name: "print", Destination: &o.print, Action: cmdline.OneOf("print", printValues, printPolicy), Usage: "`values` of the chart in place of the service, or only the IAM policy"},
			o.store.VerifyKeyFlag(),
			cmdline.DryRunFlag(),
		}, o.store.PlaceFlags("`URL` or directory that gets the backups"), option.WithoutSettings(o.etcd.Flags())),
		Action: cmdline.Action(initialize, o),
	}
}

// setup is one run of init.
type setup struct {
	*initOptions
	*cmdline.Call
	out io.Writer // for people
}

func initialize(ctx context.Context, c *cmdline.Call, o *initOptions) (err error) {
	if o.config, err = filepath.Abs(o.config); err != nil || len(c.Args) > 0 {
		return cmp.Or(err, fail.WithHint(c.NoArgs(), "etcdha init --store URL"))
	}
	s := &setup{o, c, c.Stdout}
	if o.print != "" {
		s.out = c.Stderr
	}
	exists, err := option.HasOwnConfig(o.config)
	switch {
	case err != nil:
		return fail.WithHint(err, "run it as root, or give --config FILE")
	case o.print == printPolicy:
		return s.printPolicy(exists)
	case exists:
		err = s.keepConfig()
	default:
		err = s.createConfig(ctx)
	}
	if err != nil || c.Would("check %s, take a backup, and rehearse it", o.config) {
		return err
	}
	return fail.WithHint(s.finish(ctx), "mend that, and run etcdha init%s again", c.Repeat("config", "print"))
}

// keepConfig refuses flags that the existing configuration would silently ignore.
func (s *setup) keepConfig() error {
	f, err := config.Read(s.config, config.Options{})
	if err != nil {
		return fail.As(fail.ErrUsage, daemon.Titled(err))
	}
	url := ""
	if s.IsTyped("store") {
		if url, err = s.storeURL(); err != nil {
			return err
		}
	}
	_, keyErr := os.Stat(s.recoveryKey)
	for flag, has := range map[string]bool{
		"store":   slices.ContainsFunc(f.Stores, func(store config.Store) bool { return option.SamePlace(store.URL, url) }),
		"cluster": slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return c.Name == s.store.Cluster }),
		"webhook": slices.ContainsFunc(f.Webhooks, func(w config.Webhook) bool { return w.URL.Reveal() == s.webhook }),

		"endpoints":        slices.ContainsFunc(f.Clusters, s.hasTypedEndpoint),
		"ping-url":         slices.Contains(pingURLs(f), s.pingURL),
		"webhook-template": slices.ContainsFunc(f.Webhooks, func(w config.Webhook) bool { return w.Template == s.template }),
		"recovery-key":     s.hasRecoveryKey(f) || errors.Is(keyErr, fs.ErrNotExist), // it was taken away
	} {
		if s.IsTyped(flag) && !has {
			return fail.WithHint(fail.Usagef("%s exists, and does not have this --%s", s.config, flag), "edit that file, or the file of secrets that it names, and run etcdha init%s again", s.Repeat("config"))
		}
	}
	s.ok("configuration", "%s exists, and is kept", s.config)
	return nil
}

// pingURLs returns the dead man's switches of all jobs.
func pingURLs(f *config.File) (urls []string) {
	for _, c := range f.Clusters {
		for _, job := range c.Jobs {
			if job.Ping != "" {
				urls = append(urls, job.Ping.Reveal())
			}
		}
	}
	return urls
}

// hasTypedEndpoint reports whether a cluster has one of the --endpoints, which may lack their schemes.
func (s *setup) hasTypedEndpoint(c config.Cluster) bool {
	typed := cmdline.SplitLists(s.Typed["endpoints"]...)
	return slices.ContainsFunc(c.Endpoints, func(url string) bool {
		_, address, _ := strings.Cut(url, "://")
		return slices.Contains(typed, url) || slices.Contains(typed, address)
	})
}

// finish proves the configuration with the daemon's own code.
func (s *setup) finish(ctx context.Context) error {
	service, err := daemoncmd.NewService(s.Call, s.config, nil)
	if err != nil {
		return err
	}
	if s.wantsService() {
		if err := s.prepareService(ctx, service.File()); err != nil {
			return err
		}
	}
	if err := s.check(ctx, service); err != nil {
		return err
	}
	for _, job := range []jobname.Name{jobname.Snapshot, jobname.Rehearse, jobname.VerifyForeign} {
		if err := s.runJob(ctx, service.File(), job); err != nil {
			return err
		}
	}
	if err := service.TestWebhooks(ctx); err != nil {
		return fail.WithHint(err, "correct the webhook in %s, or its file of secrets, and run etcdha init%s again", s.config, s.Repeat("config"))
	}
	if len(service.File().Webhooks) > 0 {
		s.ok("webhook", "has accepted a test event")
	}
	return s.printEnd(service.File())
}

// check prints only what is wrong or doubtful.
func (s *setup) check(ctx context.Context, service *daemon.Service) error {
	things, err := service.Check(ctx)
	for _, t := range things {
		for _, check := range t.Checks {
			if check.Verdict == snapshot.Mismatch || check.Verdict == snapshot.NotComparable {
				console.PrintCheck(s.out, check)
			}
		}
		if t.Checks.Err() != nil {
			err = fail.Verificationf("%s is not ready to be used", s.config)
		}
	}
	return err
}

func (s *setup) runJob(ctx context.Context, f *config.File, job jobname.Name) error {
	if !slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return c.Has(job) }) {
		return nil
	}
	service, err := daemoncmd.NewService(s.Call, s.config, &config.Run{Job: job})
	if err != nil {
		return err
	}
	stop := s.Waiting(func() string { return string(job) })
	defer stop()
	return service.Once(ctx, func(r daemon.Outcome) {
		if stop(); r.Err == nil {
			s.ok(string(job), "%s", r.Summary)
		}
	})
}

func (s *setup) ok(step, format string, args ...any) {
	console.PrintCheck(s.out, snapshot.Check{Name: step, Verdict: snapshot.Match, Detail: fmt.Sprintf(format, args...)})
}

// hasRecoveryKey reports whether the file of --recovery-key is here, and opens the backups of a configuration.
func (s *setup) hasRecoveryKey(f *config.File) bool {
	k, err := loadKey(s.recoveryKey)
	return err == nil && slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return slices.Contains(c.Encryption.Recipients, k.recipient) })
}

func (s *setup) printEnd(f *config.File) error {
	if len(pingURLs(f)) == 0 {
		console.Printf(s.out, "\nIf the last daemon or its host dies, no webhook is told. To hear of that, give a job\n"+
			"the URL of a dead man's switch: pingUrlFile in %s.\n", s.config)
	}
	if s.hasRecoveryKey(f) {
		console.Printf(s.out, "\nTake %s away: put it into your password manager, and delete it here.\n"+
			"If all nodes are lost, only that key opens the backups.\n", s.recoveryKey)
	}
	s.printLocal(f)
	switch {
	case s.print == printValues:
		return s.printValues()
	case s.wantsService() && len(f.Clusters) == 1 && f.Clusters[0].IsOffline(): // instances could not elect one
		console.PrintNext(s.out, startService)
	case s.wantsService():
		console.Printf(s.out, "\nOn each other node of the control plane, install etcdha. Then run here:\n  %s\n", joinNode)
		console.PrintNext(s.out, startService)
	default:
		console.PrintNext(s.out, "etcdha daemon --config %s", text.Quote(s.config))
	}
	return nil
}
