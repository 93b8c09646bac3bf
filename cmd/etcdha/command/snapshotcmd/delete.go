package snapshotcmd

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// deleteOptions are the flags of snapshot delete.
type deleteOptions struct {
	holdOptions
	yes bool
}

func deleteCommand() *cli.Command {
	o := new(deleteOptions)
	return &cli.Command{
		Name:      "delete",
		Usage:     "delete one backup, unless it is protected",
		UsageText: "etcdha snapshot delete 20261120T235211Z-r48213-9f3a --store /var/backups/etcd",
		ArgsUsage: "ID",
		Description: `Held and locked backups cannot be deleted. The newest backup, the one with the highest
revision, and the newest re-verified or rehearsed backup are also protected. After you
delete a backup, the changes captured after it can be restored only from an older backup.
This needs a change log that has every change since that older backup.`,
		Flags:  append([]cli.Flag{cmdline.DryRunFlag(), cmdline.YesFlag(&o.yes)}, o.source.Flags()...),
		Action: cmdline.Action(deleteBackup, o),
	}
}

func deleteBackup(ctx context.Context, c *cmdline.Call, o *deleteOptions) error {
	if len(c.Args) != 1 || c.Args[0] == "" {
		return fail.WithHint(fail.Usagef("snapshot delete takes one argument: ID"), "to remove backups by age, use %s",
			advice.Command("etcdha snapshot prune"))
	}

	url, err := o.source.Store.KeepOne(c)
	if err != nil {
		return err
	}
	catalog, b, err := o.backup(ctx, c, url, c.Args[0])
	if err != nil {
		return err
	}

	plan, err := catalog.PlanDelete(ctx, b, cmdline.Now())
	if err != nil || c.Would("delete %s", b.ID) {
		return err
	}
	if err := console.Approve(ctx, o.yes, "Delete "+b.ID+"?"); err != nil {
		return err
	}

	if err := plan.ApplyAll(ctx, snapshot.ApplyOptions{}); err != nil {
		return err
	}
	console.Printf(c.Stdout, "%s is deleted\n", b.ID)
	return nil
}
