package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
)

// holdOptions are the flags of snapshot hold and snapshot release.
type holdOptions struct {
	reason string
	source option.Source
}

func (o *holdOptions) flags(reason string) []cli.Flag {
	return slices.Concat([]cli.Flag{
		&cli.StringFlag{Name: "reason", Destination: &o.reason, Usage: reason},
		cmdline.DryRunFlag(),
	}, o.source.Flags())
}

func holdCommand() *cli.Command {
	o := new(holdOptions)
	return &cli.Command{
		Name:      "hold",
		Usage:     "protect a backup from pruning until it is released",
		UsageText: "etcdha snapshot hold latest --store /var/backups/etcd --reason upgrade",
		ArgsUsage: "ID",
		Flags:     o.flags("`TEXT` that explains why the backup is held"),
		Action:    cmdline.Action(hold, o),
	}
}

func releaseCommand() *cli.Command {
	o := new(holdOptions)
	return &cli.Command{
		Name:      "release",
		Usage:     "release all holds on a backup",
		UsageText: "etcdha snapshot release latest --store /var/backups/etcd",
		ArgsUsage: "ID",
		Flags:     o.flags("`TEXT` that explains why the backup is released"),
		Action:    cmdline.Action(release, o),
	}
}

func hold(ctx context.Context, c *cmdline.Call, o *holdOptions) error {
	copies, err := o.copies(ctx, c)
	if err != nil || c.Would("hold %s", copies[0].ID) {
		return err
	}

	for _, b := range copies {
		err = errors.Join(err, b.catalog.Hold(ctx, b.Backup, o.record(c), cmdline.Random))
	}
	if err != nil {
		return err
	}

	fmt.Fprintf(c.Stdout, "%s is on hold%s: prune will not remove it until you release the hold\n", copies[0].ID, o.where(copies))
	console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot release %s%s", copies[0].ID, o.source.Store.Repeat(c)))
	return nil
}

func release(ctx context.Context, c *cmdline.Call, o *holdOptions) error {
	copies, err := o.copies(ctx, c)
	if err != nil {
		return err
	}

	id := copies[0].ID
	copies = slices.DeleteFunc(copies, func(b storedBackup) bool { return !b.Held() })
	if len(copies) == 0 {
		return fail.Usagef("nothing to release: backup %s is not held (protected from prune by etcdha snapshot hold)", id)
	}
	if c.Would("release %s", id) {
		return nil
	}

	for _, b := range copies {
		err = errors.Join(err, b.catalog.Release(ctx, b.Backup, o.record(c)))
	}
	if err != nil {
		return err
	}

	fmt.Fprintf(c.Stdout, "the hold on %s was released%s: the retention policy applies again\n", id, o.where(copies))
	return nil
}

// where returns a message suffix such as " only in STORE1, STORE2", which lists the stores that hold the given copies. The
// suffix warns that another store has failed and may also have the backup. If no store has failed, where returns "".
func (o *holdOptions) where(copies []storedBackup) string {
	if o.source.Stores == nil || len(o.source.Stores.Failed) == 0 {
		return ""
	}

	var stores []string
	for _, b := range copies {
		stores = append(stores, b.catalog.Store.String())
	}
	return " only in " + strings.Join(stores, ", ")
}

// A storedBackup is a backup in one store.
type storedBackup struct {
	*snapshot.Backup
	catalog *snapshot.Catalog
}

// copies returns every store's copy of the backup that the command's argument names. On success, the result is not empty.
func (o *holdOptions) copies(ctx context.Context, c *cmdline.Call) (all []storedBackup, _ error) {
	id, err := c.OneArg("ID")
	if err != nil {
		return nil, err
	}
	if err := o.source.Store.CheckGiven(); err != nil {
		return nil, err
	}

	urls := o.source.Store.URLs.Value()
	if len(urls) > 1 && id != source.Now { // "now" is not a backup, and is refused below
		choice, err := o.source.Choose(ctx, c, source.Query{Ref: id})
		if err != nil {
			return nil, err
		}
		if failed := o.source.Stores.Failed; len(failed) > 0 && o.source.Store.IsTyped(c) {
			return nil, failed[0].Reason
		}
		id = choice.Backup.ID
		urls = []string{choice.URL}
		for _, other := range choice.Copies {
			urls = append(urls, other.URL)
		}
	}

	for _, url := range urls {
		catalog, b, err := o.backup(ctx, c, url, id)
		if err != nil {
			return nil, err
		}
		all = append(all, storedBackup{b, catalog})
	}
	return all, nil
}

// backup opens the store at the given URL, and returns its catalog and the backup with the given ID.
func (o *holdOptions) backup(ctx context.Context, c *cmdline.Call, url, id string) (*snapshot.Catalog, *snapshot.Backup, error) {
	catalog, err := o.source.Store.OpenCatalog(ctx, c, url)
	if err != nil {
		return nil, nil, err
	}
	if o.source.Store.Deleted {
		return nil, nil, fail.WithHint(fail.Usagef("%s does not apply to deleted backups", c.Name),
			"to keep a deleted backup, copy it to another store with %s", advice.Command("etcdha snapshot copy --deleted"))
	}

	option.ShowHidden(c, catalog)(ctx)
	catalog.Connect = o.source.Connector(c)
	b, err := catalog.Resolve(ctx, id, o.source.Live(c))
	if err != nil {
		return nil, nil, o.source.Store.WithNearby(ctx, c, err, source.Store{URL: url, Catalog: catalog})
	}
	if h := hidden.Lookup(catalog.Store, b.ID); h != nil {
		return nil, nil, fail.WithHint(fail.Unsafef(
			"%s does not apply to backup %s, which exists only as an old object version in the store (%s)", c.Name, b.ID, h),
			"to keep the backup, copy it to another store with %s", advice.Command("etcdha snapshot copy"))
	}
	return catalog, b, nil
}

func (o *holdOptions) record(c *cmdline.Call) snapshot.Hold {
	return snapshot.Hold{Time: cmdline.Now(), Reason: o.reason, Etcdha: c.Version}
}
