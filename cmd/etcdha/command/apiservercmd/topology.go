package apiservercmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/host"
)

// topologyOptions are the flags of the "apiserver kubeadm" command.
type topologyOptions struct {
	file, topology string
	dryRun, yes    bool
	kubeconfig     option.Kubeconfig
	etcd           option.Connection
}

func kubeadmCommand() *cli.Command {
	o := new(topologyOptions)
	return &cli.Command{
		Name:  "kubeadm",
		Usage: "switch the cluster's kubeadm configuration between stacked and external etcd",
		UsageText: `etcdha apiserver kubeadm --topology external --dry-run
etcdha apiserver kubeadm --topology stacked`,
		Description: `kubeadm upgrade and kubeadm join write the manifests of all nodes from this configuration.
With --topology external, this command fills etcd.external with the etcd servers and
certificates of this host's apiserver. With --topology stacked, it fills etcd.local with the
settings that the members share. It edits no manifest and restarts nothing.`,
		Flags: append([]cli.Flag{
			fileFlag(&o.file),
			&cli.StringFlag{
				Name:        "topology",
				Destination: &o.topology,
				Action:      cmdline.OneOf("topology", string(apiserver.External), string(apiserver.Stacked)),
				Usage:       "`KIND` of topology: external (etcd.external) or stacked (etcd.local)",
			},
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "only show the change"},
			cmdline.YesFlag(&o.yes),
			o.kubeconfig.Flag("used to update the kubeadm-config ConfigMap"),
		}, o.etcd.FlagsOfAPIServer()...),
		Action: cmdline.Action(changeTopology, o),
	}
}

// configChange takes the text of kubeadm's ClusterConfiguration and returns the edited text.
type configChange func(string) (string, error)

func changeTopology(ctx context.Context, c *cmdline.Call, o *topologyOptions) error {
	if o.topology == "" {
		return fail.WithHint(fail.Usagef("the topology is missing"), "pass --topology external or --topology stacked")
	}

	_, f, err := readFileWithArgs(c, o.file)
	if err != nil {
		return err
	}

	var change configChange
	if apiserver.Topology(o.topology) == apiserver.External {
		change, err = toExternal(f)
	} else {
		change, err = o.toStacked(ctx, c, f)
	}
	if err != nil {
		return err
	}

	client, err := o.kubeconfig.Client()
	if err != nil {
		return err
	}
	if client == nil {
		return fail.WithHint(fail.Usagef("no kubeconfig was found"), "--kubeconfig FILE")
	}

	return o.apply(ctx, c, client, change)
}

// toExternal returns an edit that configures kubeadm with the apiserver's etcd servers as an external etcd. It fails if
// one of the servers is on this host.
func toExternal(f *etcdservers.File) (configChange, error) {
	own, _, err := controlplane.Addresses(f)
	if err != nil {
		return nil, err
	}

	for _, server := range f.Servers {
		if apiserver.TopologyOf([]string{server}, own) == apiserver.Stacked {
			return nil, fail.WithHint(fail.Unsafef("the apiserver is still using etcd on this host (%s)", server),
				"switch it to the external members first: %s", advice.Command("etcdha apiserver rewire --etcd-servers LIST"))
		}
	}

	external := host.ExternalEtcd{Endpoints: f.Servers}
	external.CAFile, external.CertFile, external.KeyFile = apiserver.Certificates(f)
	return func(configuration string) (string, error) { return host.ExternalByKubeadm(configuration, external) }, nil
}

// toStacked returns an edit that configures kubeadm for a stacked etcd, with the settings that the current members share.
func (o *topologyOptions) toStacked(ctx context.Context, c *cmdline.Call, f *etcdservers.File) (configChange, error) {
	config, err := o.etcd.ConfigOfAPIServer(ctx, c, f, f.Servers)
	if err != nil {
		return nil, err
	}
	etcd := openEtcd(config, f)
	defer etcd.Close()

	flags, err := etcd.SharedFlags(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot read the members' settings: %w", err)
	}

	return func(configuration string) (string, error) { return host.StackedByKubeadm(configuration, flags) }, nil
}

// apply shows the change, asks for approval, and updates kubeadm's configuration.
func (o *topologyOptions) apply(ctx context.Context, c *cmdline.Call, client *apiserver.KubeClient, change configChange) error {
	var shown string // the original configuration in the last diff shown to the user
	changed, err := client.ChangeClusterConfiguration(ctx, func(before string) (string, error) {
		after, err := change(before)
		if err != nil || after == before || before == shown {
			return after, err
		}

		shown = before
		console.PrintDiff(c.Stdout, "kubeadm's configuration in the cluster", []byte(before), []byte(after))
		if o.dryRun {
			return before, nil
		}
		return after, console.Approve(ctx, o.yes, "Apply this change for all nodes?")
	})

	switch {
	case errors.Is(err, apiserver.ErrNoKubeadm):
		return fail.As(fail.ErrUsage, err)
	case err != nil:
		return err
	case changed:
		console.Printf(c.Stdout, "done: kubeadm is now configured for %s etcd\n", o.topology)
	case shown == "":
		console.Printf(c.Stdout, "nothing to do: kubeadm is already configured for %s etcd\n", o.topology)
	}
	return nil
}
