// Package recovercmd implements "etcdha recover" and the hidden commands that it runs on the hosts.
package recovercmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/fleet"
)

// recoverOptions are the flags of the "recover" command.
type recoverOptions struct {
	firstPlan sync.Once

	hosts, gone, replace cli.StringSlice
	target               string // a file name
	at                   string
	spoolDir             string
	loseAfter            time.Time
	revision             int64
	skipHashCheck        bool
	dryRun, yes          bool
	login                option.Login
	seal                 option.Seal
	store                option.Store
	format               option.Format

	result   result
	wanted   recovery.Rollback // the rollback requested with --at
	isAtFile bool              // the value of --at is a file, and is treated as the FILE argument
	storeErr error             // why the stores in the default configuration cannot be passed to the hosts
}

// Command returns the "etcdha recover" command. steps are additional hidden subcommands that other packages provide.
func Command(steps ...*cli.Command) *cli.Command {
	o := new(recoverOptions)
	o.store.Need = option.Optional
	o.store.NamesHosts = func() bool { return len(o.hosts.Value()) > 0 || o.target != "" }

	yes := cmdline.YesFlag(&o.yes)
	yes.Usage = "do not prompt; lost hosts and lost writes must still be accepted with --gone and --lose-after"

	return &cli.Command{
		Name:  "recover",
		Usage: "recover a control plane on all of its hosts after etcd is lost",
		UsageText: `etcdha recover --store s3://backups/etcd --identity key.txt
etcdha recover backup.db --hosts cp1,cp2,cp3 --dry-run
etcdha recover --at 2026-11-20T02:40:00Z`,
		ArgsUsage: "[FILE|" + option.ObjectURL + "]",
		Description: `The command inspects every host over ssh, shows a diagnosis and a plan, and asks once for
confirmation. It recovers the newest data that it finds. The data comes from any
surviving members, or from the newest backup and its captured changes. Nothing is deleted.
If the command is interrupted, run it again. With --at, the whole cluster is rolled back.
FILE is a snapshot file, for example from etcdctl. It takes the place of a store.
An object that another tool has written to S3 works like a file.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringSliceFlag{
				Name:        "hosts",
				Destination: &o.hosts,
				Action:      cmdline.NoneEmpty("hosts"),
				Usage:       "control-plane `HOST`s as [USER@]HOST[:PORT], comma separated (default: this host and the members listed in its data)",
			},
			&cli.StringFlag{
				Name:        "target",
				Destination: &o.target,
				Action:      cmdline.NotEmpty("target"),
				Usage:       "rebuild the cluster with the members listed in this `FILE` (same format as for member apply); the hosts can be new",
			},
			&cli.StringSliceFlag{Name: "gone", Destination: &o.gone, Action: cmdline.NoneEmpty("gone"),
				Usage: "name or address of a `HOST` that is permanently lost; may be repeated"},
			&cli.StringFlag{Name: "lose-after", Action: cmdline.Time("lose-after", &o.loseAfter),
				Usage: "accept the loss of writes made after this `TIME`, such as 2026-11-20T23:52:11Z"},
			&cli.StringSliceFlag{
				Name:        "replace",
				Destination: &o.replace,
				Action:      cmdline.NoneEmpty("replace"),
				Usage:       "if the hosts have a different `CLUSTER`, replace it and lose its objects; use the name that recover printed",
			},
			// --at has no environment variable, because only an explicit flag may replace a working cluster.
			&cli.StringFlag{
				Name: "at", Destination: &o.at, Action: cmdline.NotEmpty("at"),
				Usage: "roll the whole cluster back to `TIME`, or to the backup with this id, even if the cluster is healthy",
			},
			&cli.Int64Flag{
				Name:        "rev",
				Destination: &o.revision,
				Usage:       "replay the change log only up to revision `N`, for example to stop before a damaged part",
			},
			&cli.BoolFlag{Name: "skip-hash-check", Destination: &o.skipHashCheck, Usage: "allow a FILE that has no digest, as for restore"},
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "only inspect the hosts, and show the plan with its commands"},
			yes, option.SpoolFlag(&o.spoolDir),
			o.format.ResultFlag(),
		}, o.store.Flags(), o.seal.KeyFlags(), o.login.Flags()),
		Subcommands: append([]*cli.Command{observeCommand(), inspectCommand(), readCommand()}, steps...),
		Action:      cmdline.UrgentAction(recoverWithResult, o),
	}
}

// check refuses an invalid command line, and parses --at.
func (o *recoverOptions) check(c *cmdline.Call) (err error) {
	if c.IsSet("rev") && o.revision < 1 {
		return fail.Usagef("--rev %d: revisions begin at 1", o.revision)
	}
	if setup := etcdflags.OfHost("/"); setup.IsManaged() && len(o.hosts.Value()) == 0 {
		return setup.Err
	}
	if c.IsTyped("spool-dir") && !filepath.IsAbs(o.spoolDir) {
		return fail.Usagef("--spool-dir must be an absolute path, because it applies to all hosts")
	}

	if len(c.Args) == 0 && isFileName(o.at) {
		c.Args = []string{o.at}
		o.at = ""
		o.isAtFile = true
		delete(c.Typed, "at")
		delete(c.Typed, "store")
	}

	if len(c.Args) > 0 {
		return o.checkFile(c)
	}
	o.wanted, err = o.parseAt(c)
	return err
}

func recoverAll(ctx context.Context, c *cmdline.Call, o *recoverOptions) error {
	user, password, err := o.login.Read(ctx, c)
	if err != nil {
		return err
	}
	if err := o.check(c); err != nil {
		return err
	}
	if err := checkConfiguredEtcd(ctx, o.store.Settings); err != nil {
		return err
	}

	hosts, err := o.newFleet(ctx, c)
	if err != nil {
		return err
	}
	if login := hosts.Settings.Login; c.IsTyped("user") {
		hosts.User = user
		hosts.Password = password
	} else if login == nil || login.User == "" {
		// Use the etcd user from the environment only if the configuration names no user. The environment variables may be
		// meant only for etcdctl.
		hosts.Settings.Login = login.WithUser(user, password)
	}
	defer hosts.Close()

	if len(c.Args) > 0 {
		var file io.Closer
		hosts.File, file, err = o.openFile(ctx, c)
		if err != nil {
			return err
		}
		defer file.Close()
	}

	return o.recoverHosts(ctx, c, hosts)
}

func (o *recoverOptions) recoverHosts(ctx context.Context, c *cmdline.Call, hosts *fleet.Fleet) error {
	p := &progress{call: c, result: &o.result, began: cmdline.Now(), shown: make(map[string]shownLine)}
	hosts.Progress = p.report
	defer console.ClearStatus()

	if err := hosts.Connect(ctx, cmdline.SplitLists(o.hosts.Value()...)); err != nil {
		return err
	}

	r := &recovery.Recovery{
		Executor: hosts, Now: cmdline.Now, Sleep: timer.Sleep, Waiting: p.reportWait, Did: p.finishStep,
		Endpoint: hosts.Endpoint, WaitingForEndpoint: p.reportEndpointWait,
		Approve: func(v *recovery.View, again bool) (*recovery.Plan, error) {
			plan, err := o.approve(ctx, c, v, hosts, again)
			if err == nil {
				p.mayGiveUp = v.GoesBack() && v.CurrentRollback().Saved == nil
				hosts.Approved()
				err = hosts.SendFile(ctx, plan)
			}
			if err == nil && len(plan.Steps) > 0 {
				p.hadWork = true
				p.hasBegun = true
			}
			return plan, err
		},
	}

	if o.isAtFile {
		return refuseAtFile(ctx, c, r)
	}
	if o.at != "" {
		if err := o.beginRollback(ctx, c, r, hosts); err != nil {
			return err
		}
	}
	if o.dryRun {
		return o.runDry(ctx, c, r, hosts)
	}
	return o.run(ctx, c, r, hosts, p)
}

func (o *recoverOptions) run(ctx context.Context, c *cmdline.Call, r *recovery.Recovery, hosts *fleet.Fleet, p *progress) error {
	v, err := r.Run(ctx)
	if err == nil {
		if v.ProvesRecovery() {
			recordSuccess(ctx, c, v, hosts)
		}

		endpoint := r.AwaitEndpoint(ctx, v)
		o.result.setEnd(v, p.hadWork)
		o.printEnd(ctx, v, hosts, p, endpoint)

		err = errors.Join(v.LeftOut()...)
		if err == nil { // no step remains, so do not suggest running the command again
			if err := ctx.Err(); err != nil {
				return err
			}
			return errors.Join(v.CheckNotLost(), v.EndpointErr(endpoint))
		}
	}

	if err != nil && p.mayGiveUp {
		kept := slices.DeleteFunc(slices.Clone(c.Flags), func(flag string) bool { return flag == "at" || flag == "replace" })
		console.PrintThen(c.Stderr, "The Kubernetes API may be down, but the data is unchanged. To start the API without rolling back:",
			advice.Command(c.Name+c.Repeat(kept...)))
	}

	hasStopped := ctx.Err() != nil || err != nil && o.at != ""
	if hasStopped && p.hasBegun {
		console.PrintThen(c.Stderr, "The recovery is not finished. Components that etcdha stopped are still down. To continue:",
			c.Retyped())
	}

	return fail.WithHint(err, "fix the cause, then run again: %s", c.Retyped())
}

func (o *recoverOptions) hasStore() bool { return len(o.store.URLs.Value()) > 0 }

// show prints the hosts and the plan, and returns the plan. Both dry runs and real runs use it.
func (o *recoverOptions) show(ctx context.Context, c *cmdline.Call, v *recovery.View, hosts *fleet.Fleet) (*recovery.Plan, error) {
	printHosts(c, v)
	// List the unfinished operations of earlier commands only the first time that a plan is shown. Later, this recovery would
	// itself appear in the list as unfinished.
	o.firstPlan.Do(func() { option.PrintUnfinished(c, c.Stdout, v.EarlierWork()) })
	if v.Backup != nil && v.Backup.Hidden != "" {
		c.Log.Warn(v.Backup.Hidden + ": reading the original versions, which the store still has")
	}
	printStores(c, v, len(o.store.URLs.Value()))

	if err := checkOneName(v); err != nil {
		return nil, err
	}
	if err := v.CheckNoStrandedBackup(); err != nil {
		return nil, err
	}
	if err := o.checkReadable(v); err != nil {
		return nil, err
	}

	plan, err := v.Plan()
	isTrial := o.dryRun && err == nil && len(plan.Steps) == 0
	switch why := o.whyNoBackup(v); {
	case !o.hasStore() || v.Backup != nil:
	case isTrial && o.storeErr != nil:
		return nil, o.storeErr
	case isTrial: // runDry lists the unreadable store among the obstacles
	case v.StoresAreImplied && !errors.Is(err, recovery.ErrNoData):
		c.Log.Warn("using only the data on the hosts: the stores configured in "+o.store.Settings.File+" have no usable backup",
			"error", why, "hint", hintOf(why))
	case v.StoresAreImplied:
		return nil, fail.WithHint(fail.Unsafef("no host can read a backup: %v", why), "%s\nto use another store, give --store", hintOf(why))
	default:
		// Refuse to continue. If the backup cannot be read, old data on a host's disk could be mistaken for the newest data.
		return nil, fail.WithHint(fail.Unsafef("no host can read a backup: %v", why),
			"%s\nto use only the data on the hosts, omit --store and pass --config %s", hintOf(why), os.DevNull)
	}
	if err != nil {
		return nil, err
	}

	preview, err := previewOf(ctx, v, hosts)
	if err != nil {
		return plan, err
	}

	o.result.setPlan(v, plan)
	printPlan(c, v, plan, preview)
	if !o.hasStore() && hosts.File == nil && plan.Loss != nil {
		printUnreadStores(c, v)
	}
	return plan, nil
}

// checkOneName returns an error if several clusters in the stores share the cluster name.
func checkOneName(v *recovery.View) error {
	for _, h := range v.Hosts {
		if h.IsNameShared {
			return fail.WithHint(fail.Usagef("%s", h.BackupErr),
				"add --cluster NAME/LINEAGE to select the cluster that these hosts belong to")
		}
	}
	return nil
}

// approve shows a plan and asks once for confirmation of all its steps.
func (o *recoverOptions) approve(
	ctx context.Context, c *cmdline.Call, v *recovery.View, hosts *fleet.Fleet, again bool,
) (*recovery.Plan, error) {
	if again {
		console.Printf(c.Stdout, "\nThe state of the hosts has changed, so a new plan is needed.\n\n")
	}

	plan, err := o.show(ctx, c, v, hosts)
	switch {
	case err != nil || len(plan.Steps) == 0:
		return plan, err
	case !o.yes && console.CanAsk():
		return plan, console.Approve(ctx, false, "Do this?")
	case again:
		_, flags := plan.OpenRisks()
		return nil, fail.WithHint(fail.Unsafef("this plan was not approved"), "to run this plan: %s", advice.Commandf("%s%s", c.Retyped(), flags))
	case !o.yes:
		return nil, cmp.Or(plan.Unanswered(), fail.WithHint(fail.Usagef("cannot ask for confirmation without a terminal"),
			"add --yes to run the plan"))
	default:
		return plan, plan.Unanswered()
	}
}

// runDry performs a dry run, which shows the plan. If the cluster needs no repair, runDry checks whether a recovery
// would succeed. It prints any obstacles, or records in the store that the check passed.
func (o *recoverOptions) runDry(ctx context.Context, c *cmdline.Call, r *recovery.Recovery, hosts *fleet.Fleet) error {
	v, err := r.Observe(ctx)
	if err != nil {
		return err
	}

	plan, err := o.show(ctx, c, v, hosts)
	switch {
	case err != nil:
		return err
	case len(plan.Steps) > 0 || len(plan.LeftOut) > 0:
		return cmp.Or(plan.Unanswered(), errors.Join(plan.LeftOut...))
	}

	if err := v.CheckNotLost(); err != nil {
		return err
	}
	o.result.reportEndpoint(c, hosts.Endpoint(ctx))
	if hosts.File != nil {
		printUsesOfFile(c, v)
		return nil
	}

	if !o.hasStore() {
		err := fail.Usagef("no store given: cannot check whether the cluster could be recovered after losing all disks")
		return fail.WithHint(err, "give --store, or set ETCDHA_STORE")
	}

	obstacles := v.Obstacles()
	for _, err := range obstacles {
		o.result.Obstacles = append(o.result.Obstacles, err.Error())
		console.Printf(c.Stdout, "  %s  %s\n", console.Paint(c.Stdout, console.Red, "FAIL"), err.Error())
	}
	if len(obstacles) > 0 {
		return fail.WithHint(errors.New("a recovery would not succeed now"),
			"%s", fail.Hint(errors.Join(obstacles...)).Or(advice.Prose("fix the problem, and try again")))
	}

	console.Printf(c.Stdout, "If all disks were lost now, %s would be restored.\n", v.Stored())
	printMissingKeys(c, v, new(recovery.Plan))
	recordSuccess(ctx, c, v, hosts)
	return nil
}

// whyNoBackup returns the error of the stores, with its hint. It is meaningful only if v has no backup.
func (o *recoverOptions) whyNoBackup(v *recovery.View) error {
	if o.storeErr != nil {
		return o.storeErr
	}

	h := v.BestInformed()
	return fail.WithHint(errors.New(h.BackupErr), "%s", h.BackupAdvice())
}

func hintOf(storeErr error) advice.Hint {
	return fail.Hint(storeErr).Or(advice.Prose("make the store readable, and repeat the command"))
}
