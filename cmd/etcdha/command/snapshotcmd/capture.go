package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/capture"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// captureOptions are the flags of snapshot capture.
type captureOptions struct {
	spoolDir string
	interval time.Duration
	files    cli.StringSlice
	seal     option.Seal
	store    option.Store
	etcd     option.Connection
}

func captureCommand() *cli.Command {
	o := new(captureOptions)
	return &cli.Command{
		Name:  "capture",
		Usage: "save every change to a store within a second, until interrupted",
		UsageText: `etcdha snapshot capture --store /var/backups/etcd
etcdha snapshot capture --store s3://bucket/prefix --recipients-file recipients.txt`,
		Description: `The capture resumes where the store's change log ends. If it cannot resume, it takes a new
backup first. It retries if the cluster or the store fails.

To restore the newest captured state, run this. For an earlier state, use --at or --rev.

  etcdha restore now`,
		Flags: slices.Concat([]cli.Flag{
			cmdline.DryRunFlag(),
			&cli.DurationFlag{
				Name:        "interval",
				Destination: &o.interval,
				Value:       changelog.DefaultInterval,
				Usage:       "`TIME` between writes to the store; a longer interval is cheaper, but more changes can be lost",
			},
			option.WithFilesFlag(&o.files), option.SpoolFlag(&o.spoolDir),
		}, o.seal.Flags(), o.store.FlagsFor("`URL` or directory of the store to write changes to"), o.etcd.Flags()),
		Action: cmdline.Action(captureChanges, o),
	}
}

func captureChanges(ctx context.Context, c *cmdline.Call, o *captureOptions) error {
	if _, err := o.store.KeepOne(c); err != nil {
		return err
	}
	if err := changelog.CheckInterval(o.interval); err != nil {
		return fail.Usagef("--interval %v", err)
	}

	s := snapshot.SaveOptions{SpoolDir: o.spoolDir, Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version}
	if err := o.seal.Apply(&s); err != nil {
		return err
	}
	if err := option.CheckBuckets(c, &o.store, s.Seal); err != nil {
		return err
	}
	writer, err := o.store.Settings.NewWriter(c, o.files.Value())
	if err != nil {
		return err
	}
	if c.Would("capture into %s every %s", o.store.URLs.Value()[0], o.interval) {
		return nil
	}

	if _, lost, err := option.OpenToSave(ctx, c, &o.store, &s); err != nil || lost != nil {
		return cmp.Or(err, lost)
	}
	config, err := o.etcd.Config(ctx, c)
	if err != nil {
		return err
	}

	var status capture.Status
	err = capture.Run(ctx, capture.Options{
		Etcd: config, Catalog: s.Catalogs[0], Seal: s.Seal, SignKey: s.SignKey, Interval: o.interval, Now: cmdline.Now, Log: c.Log,
		Save: func(ctx context.Context, newLineage bool) error {
			s := s
			s.NewLineage = newLineage
			s.Progress = c.Progress("snapshot")
			return saveBase(ctx, c, writer, config, s)
		},
		FindHidden: option.ShowHidden(c, s.Catalogs[0]),
		Report:     func(s capture.Status) { status = s },
	})
	if err != nil || status.Revision == 0 {
		return cmp.Or(err, ctx.Err())
	}
	if errors.Is(status.Err, storage.ErrUnavailable) {
		c.Log.Warn("the newest changes have not been written to the store", "revision", status.Revision, "error", status.Err)
		return status.Err
	}

	console.Printf(c.Stdout, "Captured up to revision %d in %s\n", status.Revision, s.Catalogs[0].Store)
	console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot verify now%s", o.store.Repeat(c)))
	return nil
}

// saveBase takes the base backup for a change log.
func saveBase(ctx context.Context, c *cmdline.Call, w *option.Writer, config etcdclient.Config, s snapshot.SaveOptions) error {
	saved, err := w.SaveFrom(ctx, config, s)
	if err != nil {
		return err
	}

	b := saved.Stores[0].Backup
	c.Log.Info("backup taken", "id", b.ID)
	if !b.Trusted() {
		warnOfSuspicious(c, saved.Stores[0], "")
	}
	return nil
}
