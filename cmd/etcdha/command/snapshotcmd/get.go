package snapshotcmd

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// getOptions are the flags of snapshot get.
type getOptions struct {
	kubernetes    bool
	bump          uint64
	skipHashCheck bool
	moment        option.Moment
	source        option.Source

	choosesBump bool  // --kubernetes is given without --bump-revision
	highest     int64 // the highest revision in the cluster's backups; set only with choosesBump
}

func getCommand() *cli.Command {
	o := &getOptions{source: option.Source{Restores: true}}
	o.source.Store.Need = unlessObject
	needBump := installer.Names(func(i *installer.Installer) bool { return i.NeedsBump })

	return &cli.Command{
		Name:      "get",
		Usage:     "write a backup to a file that etcdutl can restore",
		UsageText: "etcdha snapshot get latest backup.db --store /var/backups/etcd",
		ArgsUsage: "ID|" + option.ObjectURL + " FILE",
		Description: `Another tool's object is copied as it is. With --kubernetes, --bump-revision, --at or --rev,
it is unpacked and verified too.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "kubernetes", Destination: &o.kubernetes,
				Usage: "raise the revision for Kubernetes; use this if " + english.WordSeries(needBump, "or") + " will restore the file"},
			&cli.Uint64Flag{Name: "bump-revision", Destination: &o.bump,
				Usage: "add `N` to the revision, instead of the amount that --kubernetes adds"},
			&cli.BoolFlag{Name: "skip-hash-check", Destination: &o.skipHashCheck, Usage: "allow a source that has no digest, as for restore"},
			cmdline.DryRunFlag(),
			// The flag needs no destination, because its value is read with Call.SpoolDir when an object is downloaded.
			option.SpoolFlag(new(string)),
		}, o.moment.Flags(), o.source.Flags()),
		Action: cmdline.Action(get, o),
	}
}

// unlessObject is the [option.Store.Need] of snapshot get. It makes the store optional if the first argument names an
// object that another tool has stored.
func unlessObject(c *cmdline.Call) option.Need {
	if len(c.Args) > 0 && option.IsObject(c.Args[0]) {
		return option.MayUseStore
	}
	return option.UnlessFiles(c)
}

func get(ctx context.Context, c *cmdline.Call, o *getOptions) error {
	// With --kubernetes, a cluster installer is going to restore from the output file, so the need for disk space is urgent.
	if o.kubernetes {
		ctx = diskspace.With(ctx, diskspace.Urgent)
	}
	o.source.IsFinal = o.kubernetes

	if o.moment.IsGiven(c) && len(c.Args) == 1 && !option.IsObject(c.Args[0]) {
		if fi, err := os.Lstat(c.Args[0]); err == nil && fi.Mode().IsRegular() {
			return fail.WithHint(fail.Usagef("the output file %s already exists (a single argument is treated as the output file)",
				c.Args[0]),
				"to use this file as the source, keep your flags and add an output file: %s\nto replace the file, remove it first",
				advice.Commandf("etcdha snapshot get %s NEW-FILE", text.Quote(c.Args[0])))
		}
		return getMoment(ctx, c, o, "", c.Args[0])
	}

	if len(c.Args) != 2 {
		return fail.WithHint(fail.Usagef("snapshot get takes two arguments: ID FILE"),
			"%s", advice.Command("etcdha snapshot get latest snapshot.db"))
	}
	id := c.Args[0]
	file := c.Args[1]

	if bumps := o.kubernetes || o.bump > 0; bumps || o.moment.IsGiven(c) || id == source.Now {
		if option.SameFile(id, file) {
			return fail.Usagef("%s is both the source and the output: choose another output FILE", file)
		}
		return getMoment(ctx, c, o, id, file)
	}
	if option.IsObject(id) {
		return getObject(ctx, c, o, id, file)
	}

	src, err := o.source.OpenBackup(ctx, c, id)
	if err != nil {
		return err
	}
	b := src.Backup
	if c.Would("write %s to %s", b.ID, file) {
		return nil
	}

	write := func(src *source.Source) error { return src.Catalog.Get(ctx, src.Backup, file) }
	if err := o.source.TryCopies(c, src, write); err != nil {
		return fmt.Errorf("get %s: %w", b.ID, err)
	}

	console.Printf(c.Stdout, "%s written to %s, and its checksum verified\n", b.ID, file)
	console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot verify %s", text.Quote(file)))
	return nil
}

// getMoment writes a snapshot of the selected moment to a file. If id is "", it finds the backup that covers the moment.
func getMoment(ctx context.Context, c *cmdline.Call, o *getOptions, id, file string) error {
	if err := checkOutput(file); err != nil {
		return err
	}

	src, err := o.moment.Open(ctx, c, &o.source, id)
	if err != nil {
		return err
	}
	o.choosesBump = o.kubernetes && !c.IsSet("bump-revision")
	if o.choosesBump {
		o.highest, err = src.HighestRevision(ctx)
		if err != nil {
			return err
		}
	}

	return o.source.TryCopies(c, src, func(src *source.Source) error { return o.write(ctx, c, src, file) })
}

// bumpFor returns the amount by which the revision of a db is raised. All hosts get the same file, so the clock may decide.
func (o *getOptions) bumpFor(revision int64, now time.Time) uint64 {
	if o.choosesBump {
		return restore.ClockBump(revision, o.highest, now)
	}
	return o.bump
}

// checkOutput refuses to replace anything but a regular file.
func checkOutput(file string) error {
	if fi, err := os.Lstat(file); err == nil && !fi.Mode().IsRegular() {
		return fail.Usagef("%s is not a regular file", file)
	}
	return nil
}

// checkBareDB refuses a source without a digest unless the user allows it. The output gets a valid digest, so no later check
// could notice that the source was damaged.
func (o *getOptions) checkBareDB(ctx context.Context, c *cmdline.Call, src *source.Source) error {
	if o.skipHashCheck {
		return option.CheckBareDB(ctx, c, src)
	}
	return option.WithWAL(ctx, src, fail.WithHint(fail.Verificationf("%s has %w", src.Name, dbfile.ErrNoDigest),
		"if it was copied from a data directory, add --skip-hash-check"))
}

const outputHint = "choose a FILE in a directory with more free space"

// write builds the snapshot in the output file's directory, and then renames it into place.
func (o *getOptions) write(ctx context.Context, c *cmdline.Call, src *source.Source, file string) error {
	in, err := src.Input(ctx, c.Progress("fetch"))
	if err != nil {
		return fmt.Errorf("get %s: %w", src.Name, err)
	}
	if src.Backup == nil && !in.HasDigest() {
		if err := o.checkBareDB(ctx, c, src); err != nil {
			return err
		}
	}

	dir := filepath.Dir(file)
	if err := diskspace.Check(ctx, dir, 2*in.Size+in.Size/8, outputHint); err != nil {
		return err
	}
	if c.Would("write %s to %s", src.Name, file) {
		return nil
	}

	f, err := atomicfile.Create(file)
	if err != nil {
		return err
	}
	defer f.Abort()

	now := cmdline.Now()
	report, err := restore.BumpSnapshot(ctx, in, src.Moment, func(revision int64) uint64 { return o.bumpFor(revision, now) }, dir, f)
	if err == nil {
		err = f.Commit()
	}
	if err != nil {
		return fmt.Errorf("get %s: %w", src.Name, err)
	}

	console.Printf(c.Stdout, "%s written to %s, with the data as of revision %d\n", src.Name, file, report.CurrentRevision())
	if bump := o.bumpFor(report.CurrentRevision(), now); bump > 0 {
		console.Printf(c.Stdout, "bumped to revision %d; all earlier revisions are marked as compacted\n",
			report.CurrentRevision()+int64(bump))
	}
	console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot verify %s", text.Quote(file)))
	return nil
}
