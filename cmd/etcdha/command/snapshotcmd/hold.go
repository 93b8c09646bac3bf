package snapshotcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
)

// holdOptions are the flags of snapshot hold and snapshot release.
type holdOptions struct {
	reason string
	source option.Source
}

func (o *holdOptions) flags(reason string) []cli.Flag {
	return slices.Concat([]cli.Flag{&cli.StringFlag{Name: "reason", Destination: &o.reason, Usage: reason}, cmdline.DryRunFlag()}, o.source.Flags())
}

func holdCommand() *cli.Command {
	o := new(holdOptions)
	return &cli.Command{
		Name:      "hold",
		Usage:     "protect a backup from prune until it is released",
		UsageText: "etcdha snapshot hold latest --store /var/backups/etcd --reason upgrade",
		ArgsUsage: "ID",
		Flags:     o.flags("`TEXT` that is stored with the hold"),
		Action:    cmdline.Action(hold, o),
	}
}

func releaseCommand() *cli.Command {
	o := new(holdOptions)
	return &cli.Command{
		Name:      "release",
		Usage:     "end the holds of a backup",
		UsageText: "etcdha snapshot release latest --store /var/backups/etcd",
		ArgsUsage: "ID",
		Flags:     o.flags("`TEXT` that is stored with the release"),
		Action:    cmdline.Action(release, o),
	}
}

func hold(ctx context.Context, c *cmdline.Call, o *holdOptions) error {
	catalog, b, err := o.backup(ctx, c)
	if err != nil {
		return err
	}
	if c.Would("hold %s", b.ID) {
		return nil
	}
	if err := catalog.Hold(ctx, b, o.record(c), cmdline.Random); err != nil {
		return err
	}
	fmt.Fprintf(c.Stdout, "%s is held: no prune removes it until it is released\n", b.ID)
	console.PrintNext(c.Stdout, "etcdha snapshot release %s%s", b.ID, o.source.Store.Repeat(c))
	return nil
}

func release(ctx context.Context, c *cmdline.Call, o *holdOptions) error {
	catalog, b, err := o.backup(ctx, c)
	if err != nil {
		return err
	}
	if !b.Held() {
		return fail.Usagef("backup %s is not held", b.ID)
	}
	if c.Would("release %s", b.ID) {
		return nil
	}
	if err := catalog.Release(ctx, b, o.record(c)); err != nil {
		return err
	}
	fmt.Fprintf(c.Stdout, "%s is released: retention decides again\n", b.ID)
	return nil
}

// backup returns the backup in the arguments, and its catalog.
func (o *holdOptions) backup(ctx context.Context, c *cmdline.Call) (*snapshot.Catalog, *snapshot.Backup, error) {
	id, err := c.OneArg("ID")
	if err != nil {
		return nil, nil, err
	}
	catalog, err := o.source.Store.OpenCatalog(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	if o.source.Store.Deleted {
		return nil, nil, fail.WithHint(fail.Usagef("%s does not apply to deleted backups", c.Name), "etcdha snapshot copy --deleted keeps one in another store")
	}
	option.ShowHidden(c, catalog)(ctx)
	b, err := o.source.Resolve(ctx, c, catalog, id)
	if err != nil {
		return nil, nil, err
	}
	if h := hidden.Lookup(catalog.Store, b.ID); h != nil {
		return nil, nil, fail.WithHint(fail.Unsafef("backup %s is only an old version: %s", b.ID, h), "etcdha snapshot copy keeps it in another store")
	}
	return catalog, b, nil
}

func (o *holdOptions) record(c *cmdline.Call) snapshot.Hold {
	return snapshot.Hold{Time: cmdline.Now(), Reason: o.reason, Etcdha: c.Version}
}
