package membercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// backupOptions configure the backups before and after a change.
type backupOptions struct {
	noBackup bool

	// isRequired makes a failed backup an error. It is set for a change that cannot be undone.
	isRequired bool

	spoolDir string
	seal     option.Seal
	store    option.Store

	save          func(_ context.Context, _ etcdclient.Config, isOptional bool) error // nil until the stores are open
	hasTriedFirst bool                                                                // the backup before the first step was already attempted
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

// check refuses, before the first step, a store on the command line that would refuse the backup after the last step.
func (o *backupOptions) check(ctx context.Context, c *cmdline.Call) error {
	switch {
	case !o.store.IsTyped(c):
		return nil
	case o.noBackup:
		return fail.Usagef("--store and --no-backup contradict each other")
	case o.seal.IsChosen():
		return nil
	case c.DryRun: // opening a store may create it
		return option.CheckBuckets(c, &o.store, seal.Options{})
	}

	// Other errors are reported when the backup is due.
	if err := o.open(ctx, c); errors.Is(err, snapshot.ErrUnencrypted) {
		return err
	}
	return nil
}

// prepare returns the function that takes a verified backup before the first step, or nil if no backup will be taken.
// It opens the stores and reads the keys right away, so that errors are reported before the plan is shown.
func (o *backupOptions) prepare(ctx context.Context, c *cmdline.Call) (backupFunc, error) {
	if o.noBackup {
		return nil, o.check(ctx, c)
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
		err := o.save(ctx, config, !o.isWanted())
		return o.tolerate(ctx, c, "the backup has failed", fail.WithHint(err, "--no-backup skips the backup"))
	}, nil
}

// isOn reports whether backups are enabled and a store is configured. o may be nil.
func (o *backupOptions) isOn() bool { return o != nil && !o.noBackup && len(o.store.URLs.Value()) > 0 }

// isDueBefore reports whether a backup will precede the next step.
func (o *backupOptions) isDueBefore(c *cmdline.Call) bool {
	return o.isOn() && o.store.Need(c) != option.TriesStore && !o.hasTriedFirst
}

// isDueAfter reports whether a backup will follow the last step.
func (o *backupOptions) isDueAfter(c *cmdline.Call) bool { return o.isOn() && o.isMeantForChange(c) }

var errBackupAfter = errors.New("the members were changed, but the backup after the change has failed")

// isMeantForChange reports whether the backup after a change may be written to the stores.
//
// ETCDHA_STORE alone is not enough. Scripts and runbooks export it for other commands, and pass the encryption keys
// only to those commands. A backup taken here could therefore be unencrypted, or come from the wrong cluster.
func (o *backupOptions) isMeantForChange(c *cmdline.Call) bool {
	s := o.store.Settings
	isConfigured := s.Cluster != nil && s.Cluster == s.Live
	hasBackupBefore := o.store.Need(c) != option.TriesStore
	return isConfigured || hasBackupBefore || o.store.IsTyped(c)
}

// saveChanged takes a backup after a change, so that a recovery finds the new members. Because the change is already
// complete, a failure is only a warning, unless the store was given on the command line. o may be nil.
func (o *backupOptions) saveChanged(ctx context.Context, c *cmdline.Call, config etcdclient.Config, seen *membership.Observation) error {
	if !o.isOn() {
		return nil
	}

	if !o.isMeantForChange(c) {
		console.Printf(c.Stderr, "no backup was taken: run %s with your usual flags, so that a backup has the new members\n", saveBackup)
		return nil
	}

	// Connect to the current voters, because the original endpoint may belong to a removed member.
	config.Endpoints = nil
	for _, m := range seen.Listed() {
		if !m.Learner && m.Status != nil {
			config.Endpoints = append(config.Endpoints, m.Endpoint)
		}
	}

	err := o.open(ctx, c)
	if err == nil {
		err = o.save(ctx, config, !o.store.IsTyped(c))
	}
	if err == nil {
		return nil
	}

	flags := ""
	for _, flag := range option.WithoutSettings(o.seal.Flags()) {
		flags += c.Repeat(flag.Names()[0])
	}
	hint := advice.Hintf("fix the error, and run: %s", advice.Command("etcdha snapshot save"+flags))

	if o.store.IsTyped(c) || ctx.Err() != nil {
		return fail.WithHint(fmt.Errorf("%w: %w", errBackupAfter, err), "%s", hint)
	}
	c.Log.Warn(errBackupAfter.Error(), "error", err, "hint", option.AddTypedFlags(c, hint))
	return nil
}

// isWanted reports whether the change depends on the backup before it.
func (o *backupOptions) isWanted() bool { return o.isRequired || !o.store.IsImplied() }

// tolerate turns an error into a warning if the user has not asked for a backup.
func (o *backupOptions) tolerate(ctx context.Context, c *cmdline.Call, warning string, err error) error {
	if errors.Is(err, snapshot.ErrUnencrypted) && o.store.SkipsIfPlain && !o.isRequired {
		c.Log.Warn(warning, "error", err, "hint", option.SkippedHint)
		return nil
	}
	if err == nil || ctx.Err() != nil || o.isWanted() {
		return err
	}
	c.Log.Warn(warning, "error", err)
	return nil
}

// open opens the stores, reads the keys and sets o.save. After a successful call it does nothing, because keys from a
// pipe can be read only once.
func (o *backupOptions) open(ctx context.Context, c *cmdline.Call) error {
	if o.save != nil {
		return nil
	}

	s := snapshot.SaveOptions{
		SpoolDir: o.spoolDir, LiveHash: snapshot.LiveAuto, IsForChange: true,
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("backup"), Waiting: c.Waiting,
	}
	if err := o.seal.Apply(&s); err != nil {
		return err
	}

	o.store.CreatesNothing = o.store.IsImplied()
	o.store.SkipsIfPlain = !o.store.IsTyped(c)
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

	// NewWriter can fail only if it is given a list of files, and the list is nil here.
	writer, _ := o.store.Settings.NewWriter(c, nil)
	writer.IsUnasked = !o.store.IsTyped(c)

	o.save = func(ctx context.Context, config etcdclient.Config, isOptional bool) error {
		fmt.Fprintln(c.Stderr, "-> "+backupStep)
		writer.IsOptional = isOptional
		kept, err := TakeBackup(ctx, writer, config, s)
		if errors.Is(err, option.ErrOtherLineage) {
			return o.skipOtherLineage(c, err)
		}

		for _, backup := range kept {
			fmt.Fprintf(c.Stderr, "   backup %s\n", backup)
		}
		return err
	}
	return nil
}

// skipOtherLineage reports that the stores get no backup of this cluster. That is an error only if the change cannot be undone.
func (o *backupOptions) skipOtherLineage(c *cmdline.Call, err error) error {
	hint := option.AddTypedFlags(c, advice.Hintf("if this cluster has replaced that one, run: %s", saveBackup))
	if o.isRequired {
		return fail.WithHint(fail.As(fail.ErrUnsafe, err), "%s", hint)
	}

	c.Log.Warn("no backup was taken", "error", err, "hint", hint)
	return nil
}

// TakeBackup saves a backup and returns a line of text for each store that received it. It is a variable because tests
// have no real etcd to back up.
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
