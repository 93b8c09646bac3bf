package apiservercmd

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// rewireOptions are the flags of apiserver rewire and apiserver rollback.
type rewireOptions struct {
	fromMembers bool
	servers     cli.StringSlice
	topology    string
	offline     bool
	dryRun, yes bool
	format      option.Format
	site        siteOptions
}

func rewireCommand() *cli.Command {
	o := &rewireOptions{site: siteOptions{canBeOffline: true}}
	return &cli.Command{
		Name:  "rewire",
		Usage: "change an apiserver's etcd servers, and wait until it is ready again",
		UsageText: `etcdha apiserver rewire --from-members --dry-run
etcdha apiserver rewire --from-members`,
		Description: `The new server list comes from the live members or from --etcd-servers. Each new server is
tested with the apiserver's own certificates. Only one apiserver restarts at a time, and
only while another one is ready. If the restarted apiserver does not become ready, its old
list is restored. With --offline, only the apiserver's file is changed.`,
		Flags: o.site.flags(
			fileFlag(&o.site.file),
			&cli.BoolFlag{Name: "from-members", Destination: &o.fromMembers, Usage: "build the server list from the current etcd members"},
			&cli.StringSliceFlag{
				Name:        "etcd-servers",
				Destination: &o.servers,
				Action:      cmdline.NoneEmpty("etcd-servers"),
				Usage:       "`URL`s of the new etcd servers, comma separated",
			},
			&cli.StringFlag{Name: "topology", Destination: &o.topology, Action: cmdline.OneOf("topology", string(apiserver.External),
				string(apiserver.Stacked)),
				Usage: "`KIND` of topology: external uses all members, and stacked only this host's member (default: unchanged)"},
			&cli.BoolFlag{
				Name:        "offline",
				Destination: &o.offline,
				Usage:       "only change the file; do not contact the cluster or restart the apiserver",
			},
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "show the change and test the new servers, but change nothing"},
			cmdline.YesFlag(&o.yes),
			o.format.Flag(),
		),
		Action: cmdline.Action(rewire, o),
	}
}

func rollbackCommand() *cli.Command {
	o := new(rewireOptions)
	return &cli.Command{
		Name:      "rollback",
		Usage:     "undo the last change to the list of etcd servers",
		UsageText: "etcdha apiserver rollback",
		Description: `The previous list comes from the saved copies of the apiserver's file. The checks are the
same as for rewire: the etcd servers must respond, and one apiserver restarts at a time. If
the apiserver does not become ready, the list from before the rollback is
restored.`,
		Flags: o.site.flags(
			fileFlag(&o.site.file),
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun, Usage: "show the change and test the servers, but change nothing"},
			cmdline.YesFlag(&o.yes),
			o.format.Flag(),
		),
		Action: cmdline.Action(rollback, o),
	}
}

func rewire(ctx context.Context, c *cmdline.Call, o *rewireOptions) error {
	given := cmdline.SplitLists(o.servers.Value()...)
	if err := o.check(given); err != nil {
		return err
	}

	r, err := newRewiring(c, o)
	if err != nil {
		return err
	}

	if o.offline {
		r.Choice.Servers = given
		return r.changeOffline()
	}
	return r.changeOnline(ctx, given)
}

func (o *rewireOptions) check(given []string) error {
	isGiven := len(o.servers.Value()) > 0
	members := o.fromMembers || o.topology != ""
	switch {
	case isGiven && members:
		return fail.Usagef("--etcd-servers cannot be combined with --from-members or --topology")
	case !isGiven && !members:
		return fail.WithHint(fail.Usagef("no new etcd servers were specified"),
			"--from-members, or --etcd-servers https://10.0.0.1:2379,...")
	case o.offline && members:
		return fail.Usagef("--offline needs --etcd-servers, because it does not connect to the cluster")
	case isGiven:
		if err := etcdservers.CheckServers(given); err != nil {
			return fmt.Errorf("--etcd-servers: %w", err)
		}
	}
	return nil
}

func rollback(ctx context.Context, c *cmdline.Call, o *rewireOptions) error {
	r, err := newRewiring(c, o)
	if err != nil {
		return err
	}

	copies, err := filepath.Abs(o.site.copies)
	if err != nil {
		return err
	}
	servers, err := (&apiserver.Site{Copies: copies}).Previous(r.File)
	if err != nil {
		return err
	}

	return r.changeOnline(ctx, servers)
}
