package membercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/cronjobs/endpoints"
	"github.com/etcdha/etcdha/cronjobs/hostservice"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/rollout"
	"github.com/etcdha/etcdha/storage/kinds"
)

// sshOptions are the flags of commands that can also configure the hosts over SSH.
type sshOptions struct {
	isOn, controlPlane bool
	gone               cli.StringSlice
	backup             backupOptions
}

func (o *sshOptions) flags() []cli.Flag {
	if o.backup.store.Need == nil {
		o.backup.store.Need = func(*cmdline.Call) option.Need {
			if o.isOn {
				return option.MayUseStore
			}
			return option.TriesStore
		}
	}

	return append([]cli.Flag{
		&cli.BoolFlag{Name: "ssh", Destination: &o.isOn,
			Usage: "log in to the hosts, to set up or stop their etcd and to rewire the apiservers"},
		&cli.BoolFlag{Name: "control-plane", Destination: &o.controlPlane,
			Usage: "with --ssh, add or remove whole control-plane nodes of kubeadm"},
		&cli.StringSliceFlag{Name: "gone", Destination: &o.gone, Action: cmdline.NoneEmpty("gone"),
			Usage: "with --ssh, `HOST`s that are permanently lost, comma separated"},
	}, o.backup.flags()...)
}

// check refuses flags that would have no effect. The more argument names additional flags that require --ssh.
func (o *sshOptions) check(c *cmdline.Call, more ...string) error {
	for _, flag := range append(more, "control-plane", "gone") {
		if !o.isOn && c.IsTyped(flag) {
			return fail.Usagef("--%s needs --ssh", flag)
		}
	}

	for _, flag := range []string{"render", "out", "learner", "data-dir", "wal-dir"} {
		if o.isOn && c.IsTyped(flag) {
			return fail.Usagef("--%s cannot be used with --ssh", flag)
		}
	}
	return nil
}

func areHosts(args []string) bool {
	return len(args) > 0 && !slices.ContainsFunc(args, cmdline.IsBlank)
}

// runOverSSH is like [memberChange.run], but also configures the hosts over SSH. goal builds the membership goal from
// the command's arguments.
func (ch *memberChange) runOverSSH(ctx context.Context, o *sshOptions, goal sshGoal) (err error) {
	ch.ssh = o
	ch.sshGoal = goal
	ch.shows = allKinds
	ch.wait = cmp.Or(ch.wait, membership.DefaultWait)
	ch.backups = &o.backup
	ch.cluster.KeepsCertificates = true // this host may leave the cluster and lose its certificate files

	if !ch.dryRun {
		ch.backupBefore, err = o.backup.prepare(ctx, ch.Call)
		if err != nil {
			return err
		}
	}
	return ch.run(ctx)
}

var continueHint = advice.Hintf("fix the error, and repeat the command: it continues where it has stopped\n"+
	"for the line that gives it up: %s", advice.MemberStatus)

type sshGoal func(*rollout.Rollout) (membership.Goal, error)

// runWithHosts runs the membership steps together with the work on the hosts, and prints the result.
func (r *stepReporter) runWithHosts(ctx context.Context, m *option.Cluster, e membership.Executor) (err error) {
	if err := r.beginRollout(ctx, m); err != nil {
		return err
	}
	defer r.rollout.Close()

	r.goal, err = r.sshGoal(r.rollout)
	if err != nil {
		return err
	}
	e.Apiservers = r.rollout
	// Promote learners even on etcd 3.5.1 to 3.5.19, which can forget a promotion during an upgrade to 3.6. "member join"
	// and kubeadm also promote on these versions. The plan warns the user of the risk.
	e.PromotesOnOldEtcd = true

	o, err := e.Run(ctx, r.goal)
	// The steps on the hosts are normally printed with the plan. If the plan was refused before those steps were known,
	// print the plan without them.
	if r.plan != nil && !r.hasShownPlan {
		r.showPlan(r.seen, r.plan, rollout.Steps{})
	}

	if err == nil {
		err = r.finishHosts(ctx, o)
	} else {
		r.left, err = r.rollout.TakeBack(ctx, e, err)
	}

	switch {
	case errors.Is(err, rollout.ErrTakenBack):
		// Members that were promoted before the failure stay in the cluster, so back up the changed member list.
		if r.promoted {
			err = errors.Join(err, r.backups.saveChanged(ctx, r.Call, m.Config, r.seen))
		}
		printLeft(r.Stderr, r.left)
		return err
	case r.dryRun:
		return r.finishDryRun(ctx, o, err)
	case ctx.Err() != nil && r.plan != nil:
		console.Printf(r.Stderr, "\nTo continue, repeat the command.\n")
		return ctx.Err()
	case err != nil && r.last.Kind != "":
		return fail.WithHint(err, "%s", continueHint)
	case err != nil:
		return err
	}

	printLeft(r.Stderr, r.left)
	// If this host has just left the cluster, do not suggest a next command. The host's certificates and configuration may
	// be gone.
	if r.rollout.HasRetiredHere() && r.format.ForPeople() {
		r.printCount(o)
		console.Printf(r.Stderr, "\nThis host has left the cluster. Go on at a host that stays.\n")
		return r.backupErr
	}

	r.updateNextEndpoints(o)
	return errors.Join(r.finish(o), r.backupErr)
}

// updateNextEndpoints makes the suggested next command connect to the leader after a member was removed. The endpoint that
// the user gave may belong to the removed member.
//
// It does nothing if the user is root and gave no endpoints. The next command then reads the endpoints from this host's
// settings, which have already been updated.
func (r *stepReporter) updateNextEndpoints(o *membership.Observation) {
	leader := o.Member(o.Leader)
	usesHost := !r.IsSet("endpoints") && r.rollout.IsRoot
	if leader == nil || usesHost || !slices.ContainsFunc(r.plan, membership.Planned.Destructive) {
		return
	}

	r.Typed["endpoints"] = leader.ClientURLs
}

// rolloutOptions returns the options shared by all commands that work on other hosts.
func rolloutOptions(c *cmdline.Call, m *option.Cluster, settings option.Settings, wait time.Duration) (rollout.Options, error) {
	session, err := option.NewSession(c)
	return rollout.Options{
		Session: session, IsRoot: os.Geteuid() == 0 && runtime.GOOS == "linux",
		Login: settings.Login().WithUser(m.Config.User, m.Config.Password), Etcd: m.Config,
		Connect: func() rollout.Client { return membership.Connect(m.Config, cmdline.Now) },
		Store:   rollout.NewStore(m.Config, cmdline.Now),
		Wait:    wait, Progress: c.NewStages(), Now: cmdline.Now, Sleep: cmdline.Sleep,
	}, err
}

func (ch *memberChange) beginRollout(ctx context.Context, m *option.Cluster) error {
	o, err := rolloutOptions(ch.Call, m, ch.ssh.backup.store.Settings, ch.wait)
	if err != nil {
		return err
	}

	seen, _, err := m.ObserveLeader(ctx, ch.Call)
	if err != nil {
		return err
	}
	m.ID = seen.ClusterID

	o.Apiservers = ch.apiservers
	o.WholeNodes = ch.ssh.controlPlane
	o.Gone = cmdline.SplitLists(ch.ssh.gone.Value()...)
	o.Observe = func(ctx context.Context, endpoints []string) (*membership.Observation, error) {
		m.Endpoints = endpoints
		return m.Observe(ctx)
	}

	ch.rollout, err = rollout.Begin(ctx, o, seen)
	return err
}

// approveHosts checks the hosts of a plan, shows the planned work, and asks for confirmation. It then takes the backup
// and prepares the new hosts.
func (r *stepReporter) approveHosts(ctx context.Context, seen *membership.Observation, plan []membership.Planned) error {
	if r.apiservers != nil {
		if err := r.apiservers.CheckExcused(ctx); err != nil {
			return err
		}
	}

	work, err := r.rollout.Check(ctx, seen, plan)
	option.PrintUnfinished(r.Call, r.Stderr, r.rollout.Unfinished())
	if err != nil {
		return err
	}

	r.showPlan(seen, plan, work.Steps)
	r.printWork(work)
	if r.dryRun {
		return errDryRun
	}

	question := "Make this change?"
	if hosts := strings.Join(work.Unreachable, ","); hosts != "" {
		if r.yes || !console.CanAsk() {
			return fail.WithHint(fail.Unsafef("cannot log in to %s, so its etcd cannot be stopped", hosts),
				"repair the login; if the host is permanently lost, add --gone %s", text.Quote(hosts))
		}
		question = "Give up " + hosts + " for good, and make this change?"
	}
	if err := console.Approve(ctx, r.yes, question); err != nil {
		return err
	}
	r.rollout.Session.Approved()

	if len(plan) > 0 && r.backupBefore != nil {
		if err := r.backupBefore(ctx, r.rollout.Etcd); err != nil {
			return fmt.Errorf("cannot take a backup before the first step: %w", err)
		}
	}

	return r.rollout.Prepare(ctx)
}

func (ch *memberChange) printWork(work *rollout.Work) {
	w := ch.Stderr
	if ch.dryRun && ch.format.ForPeople() {
		w = ch.Stdout
		fmt.Fprintln(w)
	}

	slices.SortStableFunc(work.Lines, func(a, b rollout.Line) int { return strings.Compare(a.Host, b.Host) })
	printWork(w, work)
	if !ch.dryRun {
		fmt.Fprintln(w)
	}
}

func printWork(w io.Writer, work *rollout.Work) {
	if len(work.Lines) > 0 {
		fmt.Fprintln(w, "What these steps change on the hosts:")
	}

	tab := console.NewColumns(w)
	for _, line := range work.Lines {
		console.PrintRow(tab, "  on "+line.Host, line.What)
	}
	_ = tab.Flush() // write errors are ignored for human-readable output

	for _, warning := range work.Warnings {
		console.Printf(w, "  %s  %s\n", console.Paint(w, console.Yellow, "warn"), warning)
	}
}

func printLeft(w io.Writer, left []advice.Hint) {
	if len(left) > 0 {
		console.Printf(w, "\nLeft to do:\n")
		console.PrintIndented(w, "  - ", advice.Lines(left...))
	}
}

// finishHosts does the remaining work on the hosts after the last membership step, and takes a backup. If an earlier
// run completed all membership steps, finishHosts first asks for confirmation.
func (r *stepReporter) finishHosts(ctx context.Context, o *membership.Observation) (err error) {
	if r.plan == nil && !r.rollout.IsUnfinished() {
		return nil
	}

	if r.plan == nil {
		console.Printf(r.Stderr, "The members have already been changed, but work on the hosts is left.\n\n")
		r.plan = []membership.Planned{}
		if err := r.approveHosts(ctx, o, nil); err != nil {
			return err
		}
	}

	// The backup normally comes last, so that it includes the whole change. If this host is leaving the cluster, the
	// backup comes first, because the host is about to lose the backup keys.
	backUp := sync.OnceFunc(func() { r.backupErr = r.backups.saveChanged(ctx, r.Call, r.rollout.Etcd, o) })
	if r.rollout.LeavesHere() {
		backUp()
		if !r.backups.noBackup && slices.ContainsFunc(r.backups.store.URLs.Value(), kinds.IsDirectory) {
			console.Printf(r.Stderr, "   this host leaves: unless the directory is shared, take the next backup on a host that stays\n")
		}
	}

	r.left, err = r.rollout.Finish(ctx, o)
	if err != nil {
		return err
	}
	if r.apiservers != nil {
		r.apiservers.Forget(ctx)
	}

	backUp()
	return nil
}

// stepCommand returns the hidden "member step" command, which --ssh runs on each host.
func stepCommand() *cli.Command {
	return &cli.Command{
		Name: "step", Hidden: true, ArgsUsage: "NAME", Usage: "run one step on this host (used by --ssh)",
		Action: cmdline.Action(runStep, struct{}{}),
	}
}

func runStep(ctx context.Context, c *cmdline.Call, _ struct{}) error {
	service := provision.Service{Config: option.DefaultConfig, SetEndpoints: func(removed, current []string) (bool, error) {
		return endpoints.Follow(option.DefaultConfig, removed, current)
	}}
	service.Program = hostservice.ProgramPath()
	service.LocateProgram = hostservice.LocateProgram
	if f, err := option.ReadConfig(option.DefaultConfig); err == nil && option.HasDefaultConfig() {
		service.Clusters = len(f.Clusters)
		service.StoreDirs = option.StoreDirs(f)
		for _, cluster := range f.Clusters {
			service.Files = append(service.Files, cluster.WithFiles...)
			service.Clients = append(service.Clients, etcdclient.Config{CACert: cluster.CACert, Cert: cluster.Cert, Key: cluster.Key})
		}
	}
	if hostservice.HasPostponedAudit(option.DefaultConfig) {
		service.ScheduleAudit = func() error { return hostservice.ScheduleAudit(option.DefaultConfig) }
	}

	local := provision.Local{Control: option.HostControl(c, membership.DefaultWait), Service: service}
	return local.Serve(ctx, strings.Join(c.Args, ""), c.Private(console.DataWriter(c.Stdout)))
}
