package membercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// backupOptions are for the backup before a change.
type backupOptions struct {
	noBackup bool
	isNeeded bool // the change cannot be undone
	spoolDir string
	seal     option.Seal
	store    option.Store
}

func (o *backupOptions) flags() []cli.Flag {
	return slices.Concat([]cli.Flag{
		&cli.BoolFlag{Name: "no-backup", Destination: &o.noBackup, Usage: "do not take a backup before changing the members"},
		option.SpoolFlag(&o.spoolDir),
	}, o.seal.Flags(), o.store.FlagsFor("`URL` or directory for the backup; may be repeated"))
}

type backupFunc func(context.Context, etcdclient.Config) error

// prepare returns the function that takes a verified backup before the first step, or
// nil if none is taken. It opens the stores and reads the keys, so that their errors come before the plan.
func (o *backupOptions) prepare(ctx context.Context, c *cmdline.Call) (backupFunc, error) {
	if o.noBackup {
		if o.store.IsTyped(c) {
			return nil, fail.Usagef("--store and --no-backup contradict each other")
		}
		return nil, nil
	}
	if len(o.store.URLs.Value()) == 0 {
		return func(context.Context, etcdclient.Config) error {
			fmt.Fprintln(c.Stderr, "continuing without a backup: no store is configured (--store or ETCDHA_STORE)")
			return nil
		}, nil
	}
	backup, err := o.open(ctx, c)
	if err != nil {
		return nil, o.tolerate(ctx, c, "continuing without a backup", err)
	}
	return func(ctx context.Context, config etcdclient.Config) error {
		return o.tolerate(ctx, c, "the backup has failed", backup(ctx, config))
	}, nil
}

// tolerate turns an error into a warning if the user has not asked for a backup.
func (o *backupOptions) tolerate(ctx context.Context, c *cmdline.Call, warning string, err error) error {
	isWanted := o.isNeeded || !o.store.IsImplied()
	if err == nil || ctx.Err() != nil || isWanted {
		return err
	}
	c.Log.Warn(warning, "error", err)
	return nil
}

func (o *backupOptions) open(ctx context.Context, c *cmdline.Call) (backupFunc, error) {
	s := snapshot.SaveOptions{
		SpoolDir: o.spoolDir, LiveHash: snapshot.LiveAuto,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("backup"),
	}
	if err := o.seal.Apply(&s); err != nil {
		return nil, err
	}
	opened, lost, err := option.OpenToSave(ctx, c, &o.store, &s)
	if len(opened) > 0 {
		lost = o.tolerate(ctx, c, "the backup will not be saved to one of the stores", lost)
	}
	if err != nil || lost != nil {
		return nil, errors.Join(err, lost)
	}
	for _, catalog := range s.Catalogs {
		option.ShowHidden(c, catalog)(ctx)
	}
	writer, _ := o.store.Settings.NewWriter(c, nil) // only typed files are refused
	return func(ctx context.Context, config etcdclient.Config) error {
		fmt.Fprintln(c.Stderr, "-> take a backup")
		kept, err := TakeBackup(ctx, writer, config, s)
		for _, backup := range kept {
			fmt.Fprintf(c.Stderr, "   backup %s\n", backup)
		}
		return fail.WithHint(err, "--no-backup skips the backup")
	}, nil
}

// TakeBackup saves a backup, and returns what is now in which store. Tests have no real member.
var TakeBackup = func(ctx context.Context, w *option.Writer, config etcdclient.Config, o snapshot.SaveOptions) ([]string, error) {
	saved, err := w.SaveFrom(ctx, config, o)
	var kept []string
	if saved != nil {
		for _, stored := range saved.Stores {
			if stored.Err == nil {
				text := fmt.Sprintf("%s in %s", stored.Backup.ID, stored.Catalog.Store)
				if !stored.Backup.Trusted() {
					text += ": SUSPICIOUS, it " + stored.Backup.Suspicious
				}
				kept = append(kept, text)
			}
		}
	}
	return kept, err
}
