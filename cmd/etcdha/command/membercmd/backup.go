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
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
)

// backupOptions are for the backups before and after a change.
type backupOptions struct {
	noBackup bool
	isNeeded bool // the change cannot be undone
	spoolDir string
	seal     option.Seal
	store    option.Store

	save          backupFunc // nil until the stores are open
	hasTriedFirst bool       // the backup before the first step was taken, or has failed
}

const backupStep = "take a backup"

func (o *backupOptions) flags() []cli.Flag {
	if o.store.Need == nil {
		o.store.Need = func(*cmdline.Call) option.Need { return option.TriesStore }
	}

	return slices.Concat([]cli.Flag{
		&cli.BoolFlag{Name: "no-backup", Destination: &o.noBackup, Usage: "do not take a backup"},
		option.SpoolFlag(&o.spoolDir),
	}, o.seal.Flags(), o.store.FlagsFor("`URL` or directory for the backup; may be repeated"))
}

type backupFunc func(context.Context, etcdclient.Config) error

func (o *backupOptions) check(c *cmdline.Call) error {
	if o.noBackup && o.store.IsTyped(c) {
		return fail.Usagef("--store and --no-backup contradict each other")
	}
	return nil
}

// prepare returns the function that takes a verified backup before the first step, or
// nil if none is taken. It opens the stores and reads the keys, so that their errors come before the plan.
func (o *backupOptions) prepare(ctx context.Context, c *cmdline.Call) (backupFunc, error) {
	if o.noBackup {
		return nil, o.check(c)
	}
	if len(o.store.URLs.Value()) == 0 {
		return func(context.Context, etcdclient.Config) error {
			fmt.Fprintln(c.Stderr, "continuing without a backup: no store is configured (--store or ETCDHA_STORE)")
			return nil
		}, nil
	}
	if err := o.open(ctx, c); err != nil {
		o.hasTriedFirst = true
		return nil, o.tolerate(ctx, c, "continuing without a backup", err)
	}
	return func(ctx context.Context, config etcdclient.Config) error {
		o.hasTriedFirst = true
		return o.tolerate(ctx, c, "the backup has failed", fail.WithHint(o.save(ctx, config), "--no-backup skips the backup"))
	}, nil
}

// isOn reports whether the command has a store, and may take backups. o may be nil.
func (o *backupOptions) isOn() bool { return o != nil && !o.noBackup && len(o.store.URLs.Value()) > 0 }

// isDueBefore reports whether a backup will precede the next step.
func (o *backupOptions) isDueBefore(c *cmdline.Call) bool {
	return o.isOn() && o.store.Need(c) != option.TriesStore && !o.hasTriedFirst
}

// isDueAfter reports whether a backup will follow the last step.
func (o *backupOptions) isDueAfter(c *cmdline.Call) bool { return o.isOn() && o.isMeantForChange(c) }

var errBackupAfter = errors.New("the members were changed, but the backup after the change has failed")

// isMeantForChange reports whether the stores may get the backup after a change. Scripts and runbooks export ETCDHA_STORE for other
// commands, and pass the keys only to those. A backup by this command would then be unencrypted, or of another cluster.
func (o *backupOptions) isMeantForChange(c *cmdline.Call) bool {
	s := o.store.Settings
	isConfigured := s.Cluster != nil && s.Cluster == s.Live
	hasBackupBefore := o.store.Need(c) != option.TriesStore
	return isConfigured || hasBackupBefore || o.store.IsTyped(c)
}

// saveChanged takes the backup that ends a change, so that a recovery finds the new members. The change is complete by then, so a
// failure is only a warning, unless the command line names the store. o may be nil.
func (o *backupOptions) saveChanged(ctx context.Context, c *cmdline.Call, config etcdclient.Config, seen *membership.Observation) error {
	if !o.isOn() {
		return nil
	}

	if !o.isMeantForChange(c) {
		fmt.Fprintln(c.Stderr, "no backup was taken: run etcdha snapshot save with your usual flags, so that a backup has the new members")
		return nil
	}

	// The command may have connected to a member that it has removed.
	config.Endpoints = nil
	for _, m := range seen.Listed() {
		if !m.Learner && m.Status != nil {
			config.Endpoints = append(config.Endpoints, m.Endpoint)
		}
	}

	err := o.open(ctx, c)
	if err == nil {
		err = o.save(ctx, config)
	}
	if err == nil {
		return nil
	}

	hint := "fix the error, and run: etcdha snapshot save"
	for _, flag := range option.WithoutSettings(o.seal.Flags()) {
		hint += c.Repeat(flag.Names()[0])
	}

	if o.store.IsTyped(c) || ctx.Err() != nil {
		return fail.WithHint(fmt.Errorf("%w: %w", errBackupAfter, err), "%s", hint)
	}
	c.Log.Warn(errBackupAfter.Error(), "error", err, "hint", option.AddTypedFlags(c, hint))
	return nil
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

// open sets o.save. It reads the keys only once, because they may come from a pipe.
func (o *backupOptions) open(ctx context.Context, c *cmdline.Call) error {
	if o.save != nil {
		return nil
	}

	s := snapshot.SaveOptions{
		SpoolDir: o.spoolDir, LiveHash: snapshot.LiveAuto,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("backup"),
	}
	if err := o.seal.Apply(&s); err != nil {
		return err
	}
	opened, lost, err := option.OpenToSave(ctx, c, &o.store, &s)
	if len(opened) > 0 {
		lost = o.tolerate(ctx, c, "the backup will not be saved to one of the stores", lost)
	}
	if err != nil || lost != nil {
		return errors.Join(err, lost)
	}
	for _, catalog := range s.Catalogs {
		option.ShowHidden(c, catalog)(ctx)
	}
	writer, _ := o.store.Settings.NewWriter(c, nil) // only typed files are refused
	o.save = func(ctx context.Context, config etcdclient.Config) error {
		fmt.Fprintln(c.Stderr, "-> "+backupStep)
		kept, err := TakeBackup(ctx, writer, config, s)
		for _, backup := range kept {
			fmt.Fprintf(c.Stderr, "   backup %s\n", backup)
		}
		return err
	}
	return nil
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
