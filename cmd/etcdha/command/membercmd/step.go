package membercmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/rollout"
)

// stepOptions are the flags shared by all commands that change the membership.
type stepOptions struct {
	dryRun, yes bool
	forceUnsafe string // the reason given with --force-unsafe, or ""
	format      option.Format
	cluster     option.Members
}

// flags returns the command's own flags, followed by the flags shared by all membership changes.
func (o *stepOptions) flags(own ...cli.Flag) []cli.Flag {
	return slices.Concat(own, []cli.Flag{
		&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "only show the plan"},
		cmdline.YesFlag(&o.yes),
		forceFlag(&o.forceUnsafe, "continue even if the change is unsafe; requires a `REASON`"), o.cluster.ZoneFlag(), o.format.Flag(),
	}, o.cluster.Etcd.Flags())
}

// forceFlag returns the --force-unsafe flag, which requires a non-empty reason.
func forceFlag(reason *string, usage string) *cli.StringFlag {
	return &cli.StringFlag{Name: "force-unsafe", Destination: reason, Usage: usage, Action: func(_ *cli.Context, reason string) error {
		if cmdline.IsBlank(reason) {
			return fail.WithHint(fail.Usagef("--force-unsafe: the reason is empty"),
				"run the command without --force-unsafe, and follow the hint that it prints")
		}
		return nil
	}}
}

func waitFlag(wait *time.Duration, value time.Duration, usage string) cli.Flag {
	return &cli.DurationFlag{Name: "wait", Destination: wait, Value: value, Action: cmdline.Positive("wait"), Usage: usage}
}

const waitForAll = "`TIME` to wait for a new etcd to catch up, and for each kube-apiserver to stop using a member before its removal"

// removalOptions are the flags of commands that remove members that kube-apiservers may still use.
type removalOptions struct {
	apiservers  string
	unconfirmed cli.StringSlice // hosts whose apiservers are not waited for
}

// Values of --apiservers.
const (
	apiserversAuto = "auto"
	apiserversNone = "none"
)

func (o *removalOptions) flags() []cli.Flag {
	return o.flagsFor("`MODE`: auto (remove a member only after all kube-apiservers stop using it) or none (skip this check)")
}

func (o *removalOptions) flagsFor(usage string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "apiservers", Destination: &o.apiservers, Value: apiserversAuto, Action: cmdline.OneOf("apiservers",
			apiserversAuto, apiserversNone),
			Usage: usage},
		&cli.StringSliceFlag{Name: "unconfirmed", Destination: &o.unconfirmed, Action: cmdline.NoneEmpty("unconfirmed"),
			Usage: "do not wait for the kube-apiserver on this `HOST` (name or address); may be repeated"},
	}
}

// find returns the apiservers that a removal waits for, or nil with --apiservers=none.
func (o *removalOptions) find(m *option.Cluster, stderr io.Writer) (*controlplane.Apiservers, error) {
	excused := o.unconfirmed.Value()
	switch {
	case o.apiservers == apiserversAuto:
		return apiserversOf(m, stderr, excused), nil
	case len(excused) > 0:
		return nil, fail.Usagef("--unconfirmed cannot be used with --apiservers none, which skips all apiserver checks")
	}
	return nil, nil
}

func apiserversOf(m *option.Cluster, stderr io.Writer, excused []string) *controlplane.Apiservers {
	return controlplane.NewApiservers(controlplane.Options{
		Registry: m.Client.Registry(m.Endpoints), Excused: excused, Who: cmdline.Operator(), Now: cmdline.Now,
		Tell: func(line advice.Hint) { console.Printf(stderr, "%s\n", line) },
	})
}

// memberChange is one run of a command that changes the membership.
type memberChange struct {
	*cmdline.Call
	*stepOptions
	start   startOptions
	removal *removalOptions // nil if the command removes no member
	wait    time.Duration

	goal  membership.Goal
	shows []quorum.Kind     // the kinds of steps that are reported on stdout, in etcdctl's format
	zones map[string]string // zones by member name; --zone overrides them

	backupBefore backupFunc     // takes the backup before the first step; may be nil
	backups      *backupOptions // nil if no backup follows the last step

	dataDir string // the old member's data directory on this host; may be ""
	walDir  string // the old member's WAL directory, if outside dataDir
	learner bool   // --learner was given

	// pendingLearner is the new member, if the user has to start and promote it after the command exits.
	pendingLearner *membership.Step

	// service starts the new member on this host. It is nil if the user starts the member.
	service *host.Service

	// rejoins is set if an earlier change removed a member with the same address as the new member.
	rejoins bool

	// hasTarget is set if a target file specifies the voters. Any remaining learner is meant to stay a learner.
	hasTarget bool

	replaced   quorum.ID                // the old member whose peer URLs the new member reuses, or 0 if unknown
	apiservers *controlplane.Apiservers // the apiservers that a removal waits for; may be nil

	ssh     *sshOptions // nil without --ssh
	sshGoal sshGoal
	rollout *rollout.Rollout
}

// run takes the steps that lead to the goal. With --dry-run, it only shows them.
func (ch *memberChange) run(ctx context.Context) error {
	if ch.backups != nil {
		if err := ch.backups.check(ctx, ch.Call); err != nil {
			return err
		}
	}

	m, err := ch.cluster.Open(ctx, ch.Call)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	for name, zone := range ch.zones {
		if _, given := m.Zones[name]; !given {
			m.Zones[name] = zone
		}
	}

	if err := ch.checkInstaller(ctx, m); err != nil {
		return err
	}

	report := newStepReporter(ch)
	e := membership.Executor{
		Client: m.Client, Endpoints: m.Endpoints, Zones: m.AllZones(), Who: cmdline.Operator(), Now: cmdline.Now, Sleep: cmdline.Sleep,
		Wait: ch.wait, ForceUnsafe: ch.forceUnsafe,
		PromotesOnOldEtcd: ch.service != nil, StartsOwnMember: ch.service != nil,
		Approve: func(plan []membership.Planned) error { return report.prepare(ctx, m, plan) },
		OnStep:  report.callOnStep, Reporter: report,
	}

	if ch.removal != nil {
		ch.apiservers, err = ch.removal.find(m, ch.Stderr)
		if err != nil {
			return err
		}
	}
	if ch.apiservers != nil {
		e.Apiservers = ch.apiservers
	}

	if ch.ssh != nil {
		return report.runWithHosts(ctx, m, e)
	}

	if ch.backupBefore != nil {
		e.Backup = func(ctx context.Context) error { return ch.backupBefore(ctx, m.Config) }
	}
	o, err := e.Run(ctx, ch.goal)
	if o != nil {
		// Look up the etcd image here too, because the prepare method does not do so for an empty plan.
		report.findImage(ctx, m, o)
	}

	if err == nil && ch.apiservers != nil && report.lastRemoval.ID != 0 {
		ch.apiservers.Forget(ctx)
	}

	switch {
	case ch.dryRun:
		return report.finishDryRun(ctx, o, err)
	case err != nil:
		if report.last.Kind != "" && o != nil {
			report.printCount(o)
		}
		return err
	}

	if len(report.taken) > 0 {
		report.backupErr = ch.backups.saveChanged(ctx, ch.Call, m.Config, o)
	}

	report.printService(ctx, o)
	if report.promoted {
		apiserversOf(m, ch.Stderr, nil).TellOutdated(ctx, o, ch.replaced == 0 && !ch.rejoins)
	}
	return errors.Join(report.finish(o), report.backupErr)
}

// prepare checks the prerequisites of a plan and asks for approval.
func (r *stepReporter) prepare(ctx context.Context, m *option.Cluster, plan []membership.Planned) error {
	if r.rollout != nil {
		return r.approveHosts(ctx, r.seen, plan)
	}

	if err := r.findWAL(r.seen); err != nil {
		return err
	}
	if err := r.checkNewMember(ctx, r.seen, plan); err != nil {
		return err
	}

	r.findImage(ctx, m, r.seen)
	return r.approvePlan(ctx, plan)
}

// errDryRun stops a dry run at the point where a real run would ask for approval.
var errDryRun = errors.New("dry run: nothing will be changed")

// approvePlan asks for confirmation before a member is removed. Without a terminal it approves the plan, so that
// scripts written for etcdctl keep working.
func (ch *memberChange) approvePlan(ctx context.Context, plan []membership.Planned) error {
	var removed []string
	for _, p := range plan {
		if p.Destructive() {
			removed = append(removed, p.Step.Name)
		}
	}
	if len(removed) > 0 && ch.apiservers != nil {
		if err := ch.apiservers.CheckExcused(ctx); err != nil {
			return err
		}
	}

	if ch.dryRun {
		return errDryRun
	}
	if len(removed) == 0 {
		return nil
	}
	return console.Approve(ctx, ch.yes, fmt.Sprintf("Remove %s?", strings.Join(removed, ", ")))
}

// callOnStep handles an event from the executor. It records the members or starts the new etcd, and then passes the
// event to the --on-step hook.
func (r *stepReporter) callOnStep(ctx context.Context, event membership.Event) error {
	if event.Step != membership.EventStart && event.Step != string(quorum.MoveLeader) {
		r.recordMembers(ctx)
	}

	if event.Step == membership.EventStart && r.rollout != nil {
		if err := r.rollout.Start(ctx, event); err != nil {
			return err
		}
	} else if event.Step == membership.EventStart {
		if r.dataDir != "" {
			if err := r.moveOldAside(event); err != nil {
				return err
			}
		}
		if err := r.install(r.seen, idAt(r.seen, event.Member.PeerURLs), event.Member.Name); err != nil {
			return err
		}
		if r.service != nil {
			if err := r.service.StartNew(ctx, event.Start.InitialCluster); err != nil {
				return err
			}
		}
	}

	if r.start.onStep == "" {
		return nil
	}

	data, err := json.Marshal(event)
	if err != nil {
		return err
	}
	if err := cmdline.RunShell(ctx, r.start.onStep, bytes.NewReader(append(data, '\n')), r.Stderr); err != nil {
		return fmt.Errorf("--on-step: %w", err)
	}
	return nil
}
