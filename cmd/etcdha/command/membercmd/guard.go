package membercmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// restartWait is the default time to wait for a restarted etcd. It is long enough to stop and start an etcd with a large db.
const restartWait = 3 * time.Minute

// guardOptions are the flags of the "member guard" command.
type guardOptions struct {
	dryRun, yes bool
	wait        time.Duration
	kubeconfig  option.Kubeconfig
	cluster     option.Members
}

func memberGuardCommand() *cli.Command {
	o := new(guardOptions)
	return &cli.Command{
		Name:  "guard",
		Usage: "prevent this host's etcd from starting a new cluster on an empty disk",
		UsageText: `etcdha member guard --dry-run
etcdha member guard`,
		Description: `If it loses its disk, an etcd with --initial-cluster-state=new starts a new, empty cluster,
and kube-apiserver then reports that all objects are gone. kubeadm configures etcd this way
on the first control-plane node. The command changes this host's etcd manifest or unit, and
kubeadm's configuration in the cluster. If etcd runs as a static pod, it then restarts. If
it does not become healthy, the old file is restored.`,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "only show the changes"},
			cmdline.YesFlag(&o.yes),
			waitFlag(&o.wait, restartWait, "`TIME` to wait for etcd to become healthy before the old file is restored"),
			o.kubeconfig.Flag("to change kubeadm's configuration in the cluster"),
		}, o.cluster.Etcd.Flags()...),
		Action: cmdline.Action(guardMember, o),
	}
}

func guardMember(ctx context.Context, c *cmdline.Call, o *guardOptions) error {
	setup, err := host.SetupFor(o.cluster.Etcd.Endpoints())
	if err != nil {
		return err
	}
	if setup.Path == "" {
		return fail.WithHint(errors.New("this host has no static pod manifest or systemd unit for etcd"),
			"run this command on an etcd host; if another tool starts etcd, set --initial-cluster-state=existing in that tool")
	}

	m, err := o.cluster.Open(ctx, c)
	if err != nil {
		return err
	}
	defer m.Client.Close()

	seen, _, err := m.ObserveLeader(ctx, c)
	if err != nil {
		return err
	}
	g := o.newGuard(c, setup)
	if err := g.Plan(ctx, seen, c.NewStages()); err != nil {
		return err
	}

	if !g.HasChanges() {
		// An earlier run may have changed the systemd unit and exited before reloading it.
		if setup.Image == "" && !o.dryRun {
			if err := host.ReloadUnits(ctx); err != nil {
				return err
			}
		}
		console.Printf(c.Stdout, "nothing to do: etcd on %s is already configured to refuse to start if its data is missing\n",
			g.Member().Label())
		return nil
	}
	if o.dryRun {
		return nil
	}

	question := "Apply this change?"
	if g.Restarts() {
		question = fmt.Sprintf("Apply this change and restart etcd on %s?", g.Member().Label())
	}
	if err := console.Approve(ctx, o.yes, question); err != nil {
		return err
	}

	restart := membership.RestartOptions{Client: m.Client, Observe: m.ObserveOptions(), Who: cmdline.Operator(), Wait: o.wait}
	if err := g.Apply(ctx, option.HostControl(c, o.wait), restart, c.NewStages()); err != nil {
		return err
	}
	console.Printf(c.Stdout, "done: etcd on %s will now refuse to start without its data\n", g.Member().Label())
	return nil
}

// newGuard returns a guard that prints to the console.
func (o *guardOptions) newGuard(c *cmdline.Call, setup *etcdflags.Setup) *host.Guard {
	return &host.Guard{
		Setup:      setup,
		KubeClient: o.kubeconfig.Client,
		Now:        cmdline.Now,
		ShowDiff:   func(name string, before, after []byte) { console.PrintDiff(c.Stdout, name, before, after) },
		Advise:     func(hint advice.Hint) { console.Printf(c.Stderr, "%s\n", hint) },
		Warn: func(warning advice.Hint) {
			console.Printf(c.Stderr, "  %s  %s\n", console.Paint(c.Stderr, console.Yellow, "warn"), warning)
		},
	}
}
