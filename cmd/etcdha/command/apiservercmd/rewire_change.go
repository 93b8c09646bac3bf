package apiservercmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/node/cri"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
)

// rewiring is one call of rewire or rollback.
type rewiring struct {
	*cmdline.Call
	*rewireOptions
	controlplane.Rewiring
	name string // the file that the user named; the list may be in another file of the unit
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

// changeOffline changes the file and nothing else.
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

// changeOnline changes the file and waits for the apiserver. Without a given list, the members decide.
func (r *rewiring) changeOnline(ctx context.Context, given []string) error {
	servers := given // the present servers may all be gone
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
	site.Recheck, site.Revive = r.Recheck(ctx), r.revive()
	r.printLeftOut()
	return r.change(ctx, site)
}

// revive returns the function that makes kubelet run the changed manifest. It is nil for another file, and where the container runtime
// cannot be reached, as in a pod.
func (r *rewiring) revive() func(context.Context) error {
	if r.File.Path != staticpod.InPlace("kube-apiserver") || cri.Socket(host.Root) == "" {
		return nil
	}
	return func(ctx context.Context) error {
		return option.HostControl(r.Call, r.site.timeout).Start(ctx, host.OnlyAPIServer(ctx)) // its controllers keep running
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
		return r.try(ctx, site)
	default:
		if err := r.propose(ctx, site); err != nil {
			return err
		}
	}
	site.Reporter = r.NewStages()
	if err := site.Rewire(ctx, r.File, r.Choice.Servers); err != nil {
		r.printAfter(err)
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

// try shows the change, and fails if it would be refused.
func (r *rewiring) try(ctx context.Context, site *apiserver.Site) error {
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

// report reports in etcd that the apiserver uses the list, because an operator may wait for that to
// remove a member. It also updates kubeadm's configuration. If the list has not changed and a
// member is withdrawn, the report was the purpose of the command, and must not fail.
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
	tell := func(what, hint string) {
		console.Printf(r.Stderr, "   %s\n", what)
		console.PrintIndented(r.Stderr, "   ", hint)
	}
	switch {
	case r.Choice.Topology == apiserver.External:
		return r.site.updateKubeadm(ctx, f, f.Servers, tell)
	case f.Form == etcdservers.StaticPod:
		return r.site.checkKubeadmStacked(ctx, f, tell)
	}
	return nil
}
