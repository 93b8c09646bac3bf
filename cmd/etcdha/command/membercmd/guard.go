package membercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// restartWait is longer than it takes to end etcd, and to start it again with a large db.
const restartWait = 3 * time.Minute

// apiPatience is longer than an apiserver takes to serve again after its etcd has restarted, as on the host that was guarded before.
const apiPatience = time.Minute

// guardOptions are the flags of member guard.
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
	g := &guard{Call: c, guardOptions: o, Cluster: m, setup: setup}
	if err := g.plan(ctx); err != nil {
		return err
	}
	if g.path == "" && g.kubeadm == nil {
		if setup.Image == "" && !o.dryRun { // an earlier call may have ended before it did so
			if err := host.ReloadUnits(ctx); err != nil {
				return err
			}
		}
		console.Printf(c.Stdout, "nothing to do: etcd on %s is already configured to refuse to start if its data is missing\n",
			g.member.Label())
		return nil
	}
	if o.dryRun {
		return nil
	}
	question := "Apply this change?"
	if g.restarts() {
		question = fmt.Sprintf("Apply this change and restart etcd on %s?", g.member.Label())
	}
	if err := console.Approve(ctx, o.yes, question); err != nil {
		return err
	}
	return g.change(ctx)
}

// guard is one call of member guard.
type guard struct {
	*cmdline.Call
	*guardOptions
	*option.Cluster
	setup  *etcdflags.Setup
	member *membership.Member // on this host

	path     string // of the file to change; "" if it is right
	old, new []byte
	kubeadm  *apiserver.KubeClient // nil if kubeadm's configuration need not change
	stacked  *etcdservers.File     // of an apiserver on this host that serves, and has only this etcd; may be nil
}

// restarts reports whether etcd restarts after the change. A unit is read at the next start.
func (g *guard) restarts() bool { return g.path != "" && g.setup.Image != "" }

// plan finds out what has to change, and prints it. It refuses what [membership.Restart] would refuse.
func (g *guard) plan(ctx context.Context) error {
	o, _, err := g.ObserveLeader(ctx)
	if err != nil {
		return err
	}
	if g.member = host.Here(g.setup, o); g.member == nil {
		return fail.WithHint(fail.Unsafef("cannot identify the etcd defined in %s. Either it is not running as a member of this "+
			"cluster, or its files cannot be read", g.setup.Path), "to see which members are running, run as root: etcdha member status")
	}
	if health := o.Health(g.member); health != membership.Healthy {
		return fail.WithHint(fail.Unsafef("%s is not healthy (%s)", g.member.Label(), health), "etcdha member status")
	}
	path, guarded, err := host.Guarded(g.setup, g.member)
	if err != nil {
		return err
	}
	if path != "" {
		if g.old, err = textfile.Read(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // a drop-in can be new
			return err
		}
		g.path, g.new = path, []byte(guarded)
		console.PrintDiff(g.Stdout, path, g.old, g.new)
		if i := etcdflags.OfHost("/").Installer; i != nil {
			g.warn("each run of " + i.Name + " overwrites this file, so run etcdha member guard again afterwards")
		}
	}
	if err := g.planKubeadm(ctx); err != nil || !g.restarts() {
		return err
	}
	warning, err := membership.CheckRestart(o, g.member.ID)
	if warning != "" {
		g.warn(warning)
	}
	if f := host.FindAPIServer(); err == nil && f != nil && host.IsStacked(f) && host.APIServerReady(ctx, f) == nil {
		g.stacked = f
		g.warn("kube-apiserver on this host uses only this etcd, so it will restart too, and be unavailable for about half a minute")
	}
	return err
}

func (g *guard) warn(warning string) {
	console.Printf(g.Stderr, "  %s  %s\n", console.Paint(g.Stderr, console.Yellow, "warn"), warning)
}

// planKubeadm does so for kubeadm's configuration, from which kubeadm upgrade writes the manifest again.
func (g *guard) planKubeadm(ctx context.Context) error {
	if g.setup.Image == "" {
		return nil
	}
	client, err := g.kubeconfig.Client()
	if err != nil {
		return err
	}
	if client == nil {
		if g.path != "" {
			console.Printf(g.Stderr, "no kubeconfig was found: if kubeadm manages this cluster, kubeadm upgrade will undo this change. "+
				"To prevent that, pass --kubeconfig FILE, so that etcdha can also update kubeadm's configuration\n")
		}
		return nil
	}
	report := g.NewStages()
	for began := cmdline.Now(); ; {
		_, err := client.ChangeClusterConfiguration(ctx, func(before string) (string, error) {
			after, err := host.GuardedByKubeadm(before)
			if err == nil && after != before {
				g.kubeadm = client
				console.PrintDiff(g.Stdout, "kubeadm's configuration in the cluster", []byte(before), []byte(after))
			}
			return before, err
		})
		switch {
		case err == nil, errors.Is(err, apiserver.ErrNoKubeadm):
			return nil
		case ctx.Err() != nil, fail.Hint(err) != "", cmdline.Now().Sub(began) >= apiPatience: // with a hint, somebody has to do something
			return err
		}
		report.Waiting(timer.Reason("the API does not answer yet", err, cmdline.Now().Sub(began)))
		_ = timer.Sleep(ctx, time.Second) // it fails when ctx ends
	}
}

// change changes kubeadm's configuration first: the apiserver of this host may need its etcd.
func (g *guard) change(ctx context.Context) error {
	report := g.NewStages()
	if g.kubeadm != nil {
		report.Doing("change kubeadm's configuration in the cluster")
		if _, err := g.kubeadm.ChangeClusterConfiguration(ctx, host.GuardedByKubeadm); err != nil {
			return err
		}
	}
	var err error
	switch {
	case g.restarts():
		err = g.restart(ctx, report)
	case g.path != "":
		report.Doing("write " + g.path)
		if err = g.write(g.old, g.new); err == nil {
			err = host.ReloadUnits(ctx)
		}
	}
	if err == nil {
		console.Printf(g.Stdout, "done: etcd on %s will now refuse to start without its data\n", g.member.Label())
	}
	return err
}

// restart writes the manifest, and waits for the etcd that starts with it, and for the apiserver that needs it.
func (g *guard) restart(ctx context.Context, report *console.Stages) error {
	control := option.HostControl(g.Call, g.wait)
	replace := func(stage string, before, after []byte) error {
		report.Doing(stage + " " + g.path)
		isWritten := false
		err := control.RestartWith(ctx, host.ProgramOf(g.setup), func() error {
			err := g.write(before, after)
			isWritten = err == nil
			return err
		})
		if !isWritten {
			return err
		}
		if err != nil && ctx.Err() == nil { // the wait for its health decides
			report.Done(text.Error(err))
		}
		return nil
	}
	err := membership.Restart(ctx, membership.RestartOptions{
		Client: g.Client, Observe: g.ObserveOptions(), Who: cmdline.Operator(), Member: g.member.ID, Wait: g.wait,
		Change: func() error { return replace("write", g.old, g.new) },
		Undo: func() error {
			err := replace("restore", g.new, g.old)
			if err != nil { // a kubelet that fails must not keep the old file from returning
				return errors.Join(err, g.write(g.new, g.old))
			}
			return nil
		},
		Process: func() int { return host.Process(g.member.Status.ClusterID, g.member.ID) },
		Waiting: report.Waiting,
	})
	switch {
	case ctx.Err() != nil:
		console.Printf(g.Stderr, "check whether etcd on %s has become healthy with its new manifest: etcdha member status\n",
			g.member.Label())
	case errors.Is(err, membership.ErrTakenBack):
		return fail.WithHint(err, "to see why etcd did not start: tail /var/log/pods/kube-system_etcd-*/etcd/*.log")
	case err == nil && g.stacked != nil:
		return control.AwaitAPIServer(ctx, g.stacked)
	}
	return err
}

// write replaces the file, unless somebody else has changed it.
func (g *guard) write(before, after []byte) error {
	data, err := textfile.Read(g.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !bytes.Equal(data, before) {
		return fail.WithHint(fmt.Errorf("%s was changed while this command was running", g.path), "review the file, then repeat the command")
	}
	return host.WriteFile(g.path, string(after))
}
