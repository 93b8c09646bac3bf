// Package initcmd implements etcdha init, which sets up scheduled backups for a cluster. Each step keeps the results of
// an earlier run, so the command is safe to repeat.
package initcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/payload"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/snapshot"
)

// initOptions are the flags of init.
type initOptions struct {
	config, recoveryKey string
	webhook, template   string
	pingURL             string
	addedStore          string
	print               string
	step                string
	hosts               cli.StringSlice
	store               option.Store
	etcd                option.Connection
}

// Values of --print.
const (
	printValues = "values"
	printPolicy = "policy"
)

// Values of the hidden flag --step, with which init runs a part of its work in another process.
const (
	stepProof = hostservice.ProofStep      // test the configuration in the service's sandbox
	stepQuiet = hostservice.QuietProofStep // the same, without a test event
	stepJoin  = provision.JoinStep         // install the service on another host
	stepPack  = provision.PackStep         // print the daemon's configuration and secrets, for the hosts of new members
)

// Command returns etcdha init.
func Command() *cli.Command {
	o := new(initOptions)
	return &cli.Command{
		Name:  "init",
		Usage: "set up scheduled, encrypted and rehearsed backups of the cluster on this host",
		UsageText: `etcdha init --store s3://backups/etcd
etcdha init --hosts cp2,cp3
etcdha init --store s3://backups/etcd --print policy`,
		Description: `The command finds etcd, checks the store, creates the keys, and writes a configuration. Then
it takes a backup and rehearses it, using the systemd service's settings. Store credentials
come from the usual environment variables. The command overwrites nothing on this host, and
can be repeated. --hosts copies the installation to other nodes, and starts the service on
them and on this host. After you change the configuration, run init with --hosts again.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{
				Name:        "webhook",
				Destination: &o.webhook,
				Action:      cmdline.NotEmpty("webhook"),
				Usage:       "`URL` that is notified of failures",
				EnvVars:     []string{"ETCDHA_WEBHOOK"},
			},
			&cli.StringFlag{
				Name:        "webhook-template",
				Destination: &o.template,
				Action:      cmdline.OneOf("webhook-template", payload.Names...),
				Usage:       "`FORM` of the webhook's messages: " + payload.Choices() + " (default: plain JSON)",
			},
			&cli.StringFlag{
				Name:        "ping-url",
				Destination: &o.pingURL,
				Action:      cmdline.NotEmpty("ping-url"),
				Usage:       "`URL` of a dead man's switch, called after each backup",
				EnvVars:     []string{"ETCDHA_PING_URL"},
			},
			&cli.StringFlag{
				Name:        "recovery-key",
				Destination: &o.recoveryKey,
				Value:       "etcdha-recovery-key.txt",
				Action:      cmdline.NotEmpty("recovery-key"),
				Usage:       "`FILE` to write the new recovery key to; to set up etcdha again after losing all nodes, pass your saved key file",
			},
			&cli.StringFlag{
				Name:        "config",
				Destination: &o.config,
				Value:       option.DefaultConfig,
				Action:      cmdline.NotEmpty("config"),
				Usage:       "`FILE` to write",
				EnvVars:     []string{"ETCDHA_CONFIG"},
			},
			&cli.StringFlag{
				Name:        "print",
				Destination: &o.print,
				Action:      cmdline.OneOf("print", printValues, printPolicy),
				Usage:       "`DOCUMENT` to print instead of installing the service: values (Helm values) or policy (only the IAM policy)",
			},
			&cli.StringFlag{
				Name:        "add-store",
				Destination: &o.addedStore,
				Action:      cmdline.NotEmpty("add-store"),
				Usage:       "`URL` or directory of a further store, to add to the existing configuration",
			},
			o.store.VerifyKeyFlag(),
			&cli.StringSliceFlag{
				Name:        "hosts",
				Destination: &o.hosts,
				Action:      cmdline.NoneEmpty("hosts"),
				Usage:       "`HOST`s to set up over ssh, as [USER@]HOST[:PORT], comma separated; localhost if this is the only node",
			},
			&cli.StringFlag{
				Name:        "step",
				Destination: &o.step,
				Action:      cmdline.OneOf("step", stepProof, stepQuiet, stepJoin, stepPack),
				Hidden:      true,
			},
			cmdline.DryRunFlag(),
		}, o.store.PlaceFlags("`URL` or directory for the backups"), option.WithoutSettings(o.etcd.Flags())),
		Action: cmdline.Action(initialize, o),
	}
}

// setup is one run of init.
type setup struct {
	*initOptions
	*cmdline.Call
	out       io.Writer // human-readable output
	installer *hostservice.Installer
	isQuiet   bool // see [hostservice.Bundle.IsQuiet]

	session *remote.Session
	others  []otherHost // the hosts in --hosts, except this host

	hasUnguardedHost bool // the etcd on one of the hosts in --hosts needs the guard
}

func initialize(ctx context.Context, c *cmdline.Call, o *initOptions) (err error) {
	o.config, err = filepath.Abs(o.config)
	if err != nil {
		return err
	}

	s := &setup{initOptions: o, Call: c, out: c.Stdout, isQuiet: o.step == stepQuiet}
	if o.print != "" {
		s.out = c.Stderr
	}

	program, err := os.Executable()
	if err != nil {
		return err
	}
	s.installer = s.newInstaller(program)

	if err := s.checkUnitDir(); err != nil && (o.step == stepJoin || len(s.namedHosts()) > 0) {
		return err
	}

	switch {
	case o.step == stepJoin:
		return s.join(ctx)
	case o.step == stepPack:
		return s.printInstallation(ctx)
	case o.step == stepProof, o.step == stepQuiet:
		return s.printOutcome(ctx)
	case len(s.namedHosts()) > 0 && !s.wantsService():
		return fail.WithHint(fail.Usagef("cannot use --hosts, because this command would not set up the etcdha service. "+
			"It does so only if systemd is running and the configuration is written to %s", option.DefaultConfig),
			"run this command on a node that uses systemd, and omit --config and --print")
	}

	s.session, err = option.NewSession(c)
	if err != nil {
		return err
	}
	defer s.session.Close()

	if err := s.logIn(ctx); err != nil {
		return err
	}
	return s.run(ctx)
}

func (s *setup) run(ctx context.Context) error {
	if s.print != printPolicy {
		s.warnOfLimits()
	}

	exists, err := option.HasOwnConfig(s.config)
	switch {
	case err != nil:
		return fail.WithHint(err, "run this command as root, or pass --config FILE")
	case s.print == printPolicy:
		return s.printPolicy(exists)
	case s.addedStore != "" && (!exists || s.IsTyped("store")):
		return fail.WithHint(fail.Usagef("--add-store needs an existing configuration, and cannot be combined with --store"),
			"first run %s and then %s", advice.Command("etcdha init --store URL"), advice.Command("etcdha init --add-store URL"))
	case exists:
		err = s.keepConfig(ctx)
	default:
		err = s.createConfig(ctx)
	}

	then := ""
	if hosts := s.namedHosts(); len(hosts) > 0 {
		then = "; then start the service here and on " + strings.Join(hosts, ", ")
	}
	if err != nil || s.Would("check %s, take a backup, and rehearse it%s", s.config, then) {
		return err
	}
	if err := s.completeRecoveryKey(); err != nil {
		return err
	}
	return fail.WithHint(s.finish(ctx), "fix the error, then run %s again",
		advice.Command("etcdha init"+s.Repeat("config", "print", "hosts")))
}

// keepConfig refuses flags that the existing configuration would silently ignore.
func (s *setup) keepConfig(ctx context.Context) error {
	// The configuration may refer to environment variables that are set only for the etcdha service. ReadConfig can read
	// the file without them.
	f, err := option.ReadConfig(s.config)
	if err != nil {
		return err
	}

	url := ""
	if s.IsTyped("store") {
		if url, err = s.storeURL(); err != nil {
			return err
		}
	}

	for flag, has := range map[string]bool{
		"store":   slices.ContainsFunc(f.Stores, func(store config.Store) bool { return option.SamePlace(store.URL, url) }),
		"cluster": slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool { return c.Name == s.store.Cluster }),
		"webhook": slices.ContainsFunc(f.Webhooks, func(w config.Webhook) bool { return w.URL.Reveal() == s.webhook }),

		"endpoints":        slices.ContainsFunc(f.Clusters, s.hasTypedEndpoint),
		"ping-url":         slices.Contains(pingURLs(f), s.pingURL),
		"webhook-template": slices.ContainsFunc(f.Webhooks, func(w config.Webhook) bool { return w.Template == s.template }),
		"recovery-key":     s.hasRecoveryKey(f) || !s.hasKeyFile(), // the user may have moved the key off this host
	} {
		if s.IsTyped(flag) && !has {
			return fail.WithHint(fail.Usagef("%s already exists and does not match --%s", s.config, flag),
				"edit that file, or the secrets file that it refers to, then run %s again", advice.Command("etcdha init"+s.Repeat("config")))
		}
	}

	if s.addedStore == "" {
		s.ok("configuration", "%s already exists and was not changed", s.config)
	} else if err := s.addStore(ctx, f); err != nil {
		return err
	}

	for _, dir := range option.StoreDirs(f) {
		if err := s.previewTakeover(dir); err != nil {
			return err
		}
	}

	for _, c := range f.Clusters {
		if err := s.beginConfiguredSigning(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// pingURLs returns the ping URLs of all jobs. Each is a dead man's switch: a service that alerts if the pings stop.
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

// hasTypedEndpoint reports whether cluster c has one of the endpoints typed after --endpoints. A typed endpoint also
// matches without its URL scheme.
func (s *setup) hasTypedEndpoint(c config.Cluster) bool {
	typed := cmdline.SplitLists(s.Typed["endpoints"]...)
	return slices.ContainsFunc(c.Endpoints, func(url string) bool {
		e, _ := etcdclient.ParseEndpoint(url) // the configuration has only valid endpoints
		return slices.Contains(typed, url) || slices.Contains(typed, e.Address)
	})
}

func (s *setup) finish(ctx context.Context) error {
	f, isReused, err := s.proveHost(ctx)
	if err != nil {
		return err
	}

	s.warnOfPostponedAudit(f, func(c config.Cluster) int { return countMembers(ctx, c) })
	if len(s.namedHosts()) > 0 {
		err = s.setUpHosts(ctx, f)
	}

	// If the configuration test was skipped, the earlier run of init that did the test has already printed the reminders.
	if !isReused {
		s.printReminders(f)
	}
	if err != nil {
		return err
	}

	return s.printNext(ctx, f)
}

// proveHost prepares this host's service, and tests the configuration. isReused is true if the test was skipped because
// the same installation has passed it recently.
func (s *setup) proveHost(ctx context.Context) (_ *config.File, isReused bool, _ error) {
	f, err := option.ReadConfig(s.config)
	if err == nil && os.Geteuid() == 0 {
		err = host.RecordUnit()
	}
	if err == nil && s.wantsService() {
		err = s.installer.Prepare(ctx, f, option.StoreDirs(f))
	}
	if err != nil {
		return nil, false, err
	}

	if needsGuard() {
		s.warnOfGuard()
	}
	s.printUnfinished(ctx, f)

	if !s.wantsService() || s.step == stepJoin {
		_, err := s.proveAndRead(ctx, f)
		return f, false, err
	}

	record := proofRecord{file: proofRecordFile, digest: s.digestOf(ctx, f, hostservice.LoadUnit())}
	isReused, err = s.proveOnce(record, func() (bool, error) { return s.proveAndRead(ctx, f) })
	return f, isReused, err
}

// proveAndRead tests the configuration with a [proof], which takes a test backup. It reports whether a recovery could
// read that backup, and would find all key files of the cluster in it.
func (s *setup) proveAndRead(ctx context.Context, f *config.File) (bool, error) {
	checks, err := s.prove(ctx)
	if err != nil {
		return false, err
	}

	lacksFiles := s.reportKeys(ctx, f)
	isReadable := s.readAsRecover(ctx, f)
	return isReadable && !lacksFiles && !hasRisk(checks), nil
}

func (s *setup) ok(step, format string, args ...any) {
	console.PrintCheck(s.out, snapshot.Check{Name: step, Verdict: snapshot.Match, Detail: fmt.Sprintf(format, args...)})
}

func (s *setup) hasKeyFile() bool { return !isMissing(s.recoveryKey) }

// hasRecoveryKey reports whether the file in --recovery-key exists, and its key is a recipient in the configuration.
func (s *setup) hasRecoveryKey(f *config.File) bool {
	return slices.ContainsFunc(f.Clusters, func(c config.Cluster) bool {
		_, ok := s.recoveryKeyOf(c)
		return ok
	})
}

// recoveryKeyOf returns the key in --recovery-key, and reports whether it is a recipient of a cluster.
func (s *setup) recoveryKeyOf(c config.Cluster) (key, bool) {
	k, err := loadKey(s.recoveryKey)
	return k, err == nil && slices.Contains(c.Encryption.Recipients, k.recipient)
}
