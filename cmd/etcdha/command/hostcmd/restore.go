package hostcmd

import (
	"context"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/host"
)

func restoreCommand() *cli.Command {
	restorers := english.WordSeries(installer.Restorers(), "or")

	return &cli.Command{
		Name:      "restore",
		Usage:     "restore a snapshot with " + restorers + ", using this host's settings",
		UsageText: "etcdha host restore etcd-snapshot.db",
		ArgsUsage: "FILE",
		Description: `First create FILE with snapshot get --kubernetes, and stop ` + restorers + ` on all hosts.
The old data is moved aside. For the restore, the command runs k3s or RKE2 with the flags
and variables from its systemd unit. It runs k0s with the k0s configuration file, or with
the defaults if there is none. The command does not start the unit. For the full procedure,
see docs/k3s.md.`,
		Flags:  []cli.Flag{cmdline.DryRunFlag()},
		Action: cmdline.UrgentAction(restoreByInstaller, struct{}{}),
	}
}

func restoreByInstaller(ctx context.Context, c *cmdline.Call, _ struct{}) error {
	file, err := c.OneArg("FILE")
	if err != nil {
		return err
	}
	r, err := host.PrepareRestore(ctx, c.Log, file)
	if err != nil {
		return err
	}

	i := r.Installer
	if c.Would("move %s aside, and use %s to restore the snapshot %s", i.Recovery.Data, i.Name, file) {
		return nil
	}

	if err := r.Run(ctx, option.AsideSuffix(), console.Verbatim(c.Stderr)); err != nil {
		return err
	}

	console.Printf(c.Stdout, "%s has restored %s\n", i.Name, file)
	if !option.HasDefaultConfig() {
		console.Printf(c.Stderr, "This host takes no backups. %s\n", installer.SetUpAgain)
	}
	console.PrintNext(c.Stderr, advice.Command(i.Recovery.StartRestored))
	return nil
}
