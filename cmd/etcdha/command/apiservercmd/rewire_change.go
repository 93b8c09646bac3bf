package apiservercmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
)

// rewiring is one run of "apiserver rewire" or "apiserver rollback".
type rewiring struct {
	*cmdline.Call
	*rewireOptions
	controlplane.Rewiring

	// name is the file that the user specified. For a systemd unit, the server list may be in a different file.
	name string
}

func newRewiring(c *cmdline.Call, o *rewireOptions) (*rewiring, error) {
	name, err := findFile(c, o.site.file)
	if err != nil {
		return nil, err
	}
	f, err := host.ReadServers(name)
	if err != nil {
		return nil, err
	}

	return &rewiring{Call: c, rewireOptions: o, name: name, Rewiring: controlplane.Rewiring{
		File: f, Dialer: apiserver.NewDialer(f, o.site.etcd.Client.CommandTimeout), Topology: apiserver.Topology(o.topology), Now: cmdline.Now,
	}}, nil
}

// changeOffline edits the apiserver's file without contacting etcd or restarting the apiserver.
func (r *rewiring) changeOffline() error {
	if apiserver.SameServers(r.File.Servers, r.Choice.Servers) {
		return r.printNothing()
	}

	if err := r.printChange(); err != nil {
		return err
	}
	if r.dryRun {
		return r.printWouldChange()
	}

	if err := (&apiserver.Site{}).Write(r.File, r.Choice.Servers); err != nil {
		return host.WithRemedy(err)
	}

	_, err := r.format.Print(r.Stdout, r.output(true))
	return err
}

// changeOnline edits the apiserver's file and waits for the apiserver to become ready. If no servers are given, the
// list is built from the current members.
func (r *rewiring) changeOnline(ctx context.Context, given []string) error {
	// Connect to the given servers if there are any, because all of the apiserver's current servers may be gone.
	servers := given
	if len(given) == 0 {
		copies, err := filepath.Abs(r.site.copies)
		if err != nil {
			return err
		}
		servers = controlplane.Servers(r.File, copies)
	}

	config, err := r.site.etcd.ConfigOfAPIServer(ctx, r.Call, r.File, servers)
	if err != nil {
		return err
	}
	r.Etcd = openEtcd(config, r.File)
	defer r.Etcd.Close()

	if err := r.Choose(ctx, given); err != nil {
		return err
	}

	site, err := r.site.newSite(ctx, r.Call, r.File, r.Etcd)
	if err != nil {
		return err
	}
	site.Recheck = r.Recheck(ctx)
	site.Revive = r.startPodFunc()

	r.printLeftOut()
	return r.change(ctx, site)
}

// startPodFunc returns a function that makes kubelet run the changed manifest. It returns nil if the file is not the
// static pod manifest, or if the container runtime is unreachable, as it is inside a pod.
func (r *rewiring) startPodFunc() func(context.Context) error {
	if r.File.Path != staticpod.InPlace("kube-apiserver") || cri.Socket(host.Root) == "" {
		return nil
	}

	return func(ctx context.Context) error {
		// Start only the apiserver. The controller manager and the scheduler keep running.
		return option.HostControl(r.Call, r.site.timeout).Start(ctx, host.OnlyAPIServer(ctx))
	}
}

func (r *rewiring) change(ctx context.Context, site *apiserver.Site) error {
	same := apiserver.SameServers(r.File.Servers, r.Choice.Servers)
	switch {
	case same && r.dryRun:
		if err := site.Try(ctx, r.File, r.Choice.Servers); err != nil {
			return err
		}
		return r.printNothing()
	case same:
	case r.dryRun:
		return r.preview(ctx, site)
	default:
		if err := r.propose(ctx, site); err != nil {
			return err
		}
	}

	site.Reporter = r.NewStages()
	if err := site.Rewire(ctx, r.File, r.Choice.Servers); err != nil {
		r.printFailureHints(err)
		return host.WithRemedy(err)
	}

	if err := r.report(ctx, site, same); err != nil {
		return err
	}

	if same {
		return r.printNothing()
	}
	return r.printChanged()
}

// propose shows the change, and asks for approval.
func (r *rewiring) propose(ctx context.Context, site *apiserver.Site) error {
	if err := r.CheckAgent(ctx); err != nil {
		return err
	}
	if err := r.printChange(); err != nil {
		return err
	}

	question := "Apply this change and restart the apiserver?"
	switch {
	case r.File.Form == etcdservers.KubeadmConfig:
		question = "Apply this change?"
	case site.Restart == nil:
		question = "Apply this change and let kubelet restart the apiserver?"
	}
	return console.Approve(ctx, r.yes, question)
}

// preview performs a dry run. It shows the change, and fails if the change would be refused.
func (r *rewiring) preview(ctx context.Context, site *apiserver.Site) error {
	if err := r.printChange(); err != nil {
		return err
	}

	if err := r.CheckAgent(ctx); err != nil {
		return err
	}
	if err := site.Try(ctx, r.File, r.Choice.Servers); err != nil {
		return host.WithRemedy(err)
	}

	return r.printWouldChange()
}

// report records the apiserver's server list in etcd. A running "member remove" command may be waiting for that record.
// report also updates kubeadm's configuration.
//
// A failure to record the list is normally only a warning. It is an error if the list has not changed and "member remove"
// is waiting. In that case, the user ran this command only to record the list.
func (r *rewiring) report(ctx context.Context, site *apiserver.Site, same bool) error {
	if r.File.Form == etcdservers.KubeadmConfig {
		return nil
	}

	f, err := host.ReadServers(r.name)
	if err != nil {
		return err
	}
	if err := r.Report(ctx, site, f); errors.Is(err, controlplane.ErrAwaited) && same {
		return err
	} else if err != nil {
		console.Printf(r.Stderr,
			"cannot record the new server list in etcd, so etcdha member remove may keep waiting for this apiserver: %v\n", err)
	}

	err = r.updateConfig(ctx, f)
	switch {
	case err != nil && same:
		console.Printf(r.Stderr, "cannot check kubeadm's configuration in the cluster: %v\n", err)
	case err != nil:
		return fmt.Errorf("the apiserver has the new etcd servers, but kubeadm's configuration was not updated: %w", err)
	}
	return nil
}

// updateConfig updates kubeadm's configuration, or warns that kubeadm upgrade would undo the change.
func (r *rewiring) updateConfig(ctx context.Context, f *etcdservers.File) error {
	report := func(what string, hint advice.Hint) {
		console.Printf(r.Stderr, "   %s\n", what)
		console.PrintIndented(r.Stderr, "   ", hint)
	}

	switch {
	case r.Choice.Topology == apiserver.External:
		return r.site.updateKubeadm(ctx, f, f.Servers, report)
	case f.Form == etcdservers.StaticPod:
		return r.site.checkKubeadmStacked(ctx, f, report)
	}
	return nil
}
