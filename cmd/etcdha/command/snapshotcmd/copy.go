package snapshotcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage/kinds"
	"github.com/etcdha/etcdha/storage/seal"
)

const getNow advice.Command = "etcdha snapshot get now FILE"

// copyOptions are the flags of snapshot copy.
type copyOptions struct {
	all    bool
	to     string
	seal   option.Seal
	source option.Source
	format option.Format

	result copyResult
}

func copyCommand() *cli.Command {
	o := new(copyOptions)
	return &cli.Command{
		Name:  "copy",
		Usage: "copy backups to another store, byte for byte, and verify the copies",
		UsageText: `etcdha snapshot copy latest --store /var/backups/etcd --to s3://bucket --encrypt-to age1...
etcdha snapshot copy --all --store /var/backups/etcd --to /mnt/backups`,
		ArgsUsage: "ID|--all",
		Description: `Existing copies are skipped. Repeat the command to continue after an interruption, or to
keep two stores in sync. Captured changes are not copied.

With --encrypt-to, the copies are encrypted. Backups that are encrypted to other recipients
need an --identity. --sign-key re-signs the copies of signed backups. A bucket takes an
unencrypted copy only with --encrypt-to none, which never decrypts a backup.`,
		Flags: slices.Concat([]cli.Flag{
			cmdline.DryRunFlag(),
			&cli.BoolFlag{
				Name:        "all",
				Destination: &o.all,
				Usage:       "copy all backups of the cluster; with --cluster NAME/LINEAGE, only those of that lineage",
			},
			&cli.StringFlag{
				Name:        "to",
				Destination: &o.to,
				Action:      cmdline.NotEmpty("to"),
				Usage:       "`URL` or directory of the target store",
			},
			o.format.ResultFlag(),
		}, o.keyFlags(), o.source.Flags()),
		Action: cmdline.Action(copyWithResult, o),
	}
}

// keyFlags returns the key flags of snapshot save, but ignores recipients from the environment and the configuration.
// Those recipients are meant for new backups; a copy is re-encrypted only on request.
func (o *copyOptions) keyFlags() []cli.Flag {
	flags := option.WithoutSettings(o.seal.KeyFlags())
	for _, flag := range flags {
		if recipients, ok := flag.(*cli.StringSliceFlag); ok {
			recipients.EnvVars = nil
		}
	}
	return flags
}

func copyToStore(ctx context.Context, c *cmdline.Call, o *copyOptions) error {
	if o.all == (len(c.Args) == 1) || len(c.Typed["to"]) != 1 {
		return fail.WithHint(fail.Usagef("snapshot copy requires --to URL and either one backup ID or --all"),
			"%s", advice.Command("etcdha snapshot copy latest --to s3://bucket/prefix"))
	}

	copying, err := o.encryption(c)
	if err != nil {
		return err
	}
	backups, unreadable, err := o.backups(ctx, c)
	if err != nil {
		return err
	}

	if err := o.approvePlain(ctx, c, backups, &copying); err != nil {
		return err
	}

	// A dry run stops here, because opening the target may create it.
	if c.Would("copy %s, skipping any that the target store already has", english.Plural(len(backups), "backup", "")) {
		for _, b := range backups {
			o.result.add(c, b.ID, snapshot.Copied{}, nil)
		}
		return unreadable
	}

	to, err := o.source.Store.Open(ctx, c, o.to, true)
	if err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	isInTarget := func(b storedBackup) bool { return b.catalog.Store.String() == to.String() }
	if copying.Recipients != nil && slices.ContainsFunc(backups, isInTarget) {
		return fail.WithHint(fail.Usagef("--to is the same store as the source, and existing backups cannot be encrypted in place"),
			"write the encrypted copies to another directory or prefix")
	}

	o.warnOfChanges(ctx, c)
	if err := cmp.Or(o.copyTo(ctx, c, backups, to, copying), unreadable); err != nil {
		return err
	}

	console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot list%s", o.source.Store.RepeatFor(c, o.to)))
	return nil
}

// approvePlain refuses the whole command if the target would refuse an unencrypted backup that it lacks. Otherwise it allows
// unencrypted copies, so that the encrypted backups that this command copies do not block the later ones.
func (o *copyOptions) approvePlain(ctx context.Context, c *cmdline.Call, backups []storedBackup, copying *snapshot.CopyOptions) error {
	plain := slices.DeleteFunc(slices.Clone(backups), func(b storedBackup) bool { return b.Encryption != nil })
	if len(plain) == 0 || copying.Recipients != nil || copying.AllowsPlain {
		return nil
	}

	to, err := o.source.Store.Open(ctx, c, o.to, false)
	if err != nil && kinds.IsDirectory(o.to) { // the copy creates the directory, or reports the error
		copying.AllowsPlain = true
		return nil
	}
	if err != nil {
		return fmt.Errorf("--to: %w", err)
	}

	target := &snapshot.Catalog{Store: to, Cluster: plain[0].Cluster.Name, Now: cmdline.Now}
	target.ListOnce()
	refusal := target.CheckPlain(ctx, seal.Options{})
	if refusal == nil {
		copying.AllowsPlain = true
		return nil
	}

	listed, err := target.Index(ctx)
	isMissing := func(b storedBackup) bool {
		return !slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.ID == b.ID })
	}
	if err != nil || slices.ContainsFunc(plain, isMissing) {
		return option.AdviseEncryption(c, fmt.Errorf("--to %s: %w", to, refusal))
	}
	return nil
}

// warnOfChanges warns if a source store has a change log (the writes saved between backups), because the change log is not copied.
func (o *copyOptions) warnOfChanges(ctx context.Context, c *cmdline.Call) {
	hasChanges := func(s source.Store) bool {
		captured, _ := changelog.Exists(ctx, s.Catalog.Store, s.Catalog.Cluster) // an error only suppresses this warning
		return captured
	}
	if slices.ContainsFunc(o.source.Stores.Open, hasChanges) {
		c.Log.Warn("copying backups only: the change log (the writes saved by snapshot capture) is not copied",
			"hint", advice.Hintf("to have a change log in both stores, run %s for each store. To save the newest state to a file, run: %s",
				advice.Command("etcdha snapshot capture"), getNow))
	}
}

// encryption reads the keys for re-encrypting and re-signing the copies.
func (o *copyOptions) encryption(c *cmdline.Call) (snapshot.CopyOptions, error) {
	if !o.seal.Encrypts() {
		if c.IsTyped("sign-key") {
			return snapshot.CopyOptions{}, fail.Usagef("--sign-key needs --encrypt-to: only a re-encrypted copy is signed again")
		}
		return snapshot.CopyOptions{AllowsPlain: o.seal.AllowsPlain() || o.source.Store.AllowsPlainCopies(o.to)}, nil
	}

	var s snapshot.SaveOptions
	err := o.seal.Apply(&s)
	return snapshot.CopyOptions{Recipients: s.Seal.Recipients, SignKey: s.SignKey}, err
}

// backups returns the backups to copy, each from the first store that has it. The error named unreadable reports the
// backups for which no store has a readable manifest.
func (o *copyOptions) backups(ctx context.Context, c *cmdline.Call) (all []storedBackup, unreadable, _ error) {
	if !o.all {
		if c.Args[0] == source.Now {
			return nil,
				nil, fail.WithHint(fail.Usagef("cannot copy \"now\": it is a point in time, not a backup"),
					"to save the newest state to a file: %s", getNow)
		}
		choice, err := o.source.Choose(ctx, c, source.Query{Ref: c.Args[0]})
		if err != nil {
			return nil, nil, err
		}
		return []storedBackup{{choice.Backup, choice.Catalog}}, nil, nil
	}

	stores, err := o.source.OpenStores(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	contents, err := source.Read(ctx, stores, func(ctx context.Context, s source.Store) (in content, err error) {
		in.backups, in.problems, err = s.Catalog.List(ctx)
		return in, err
	})
	if err != nil {
		return nil, nil, err
	}

	source.WarnOfPassed(c.Log, stores.Failed)
	all, unreadable = firstCopies(stores.Open, contents)
	if len(all) == 0 && unreadable == nil {
		return nil, nil, noBackups(ctx, c, &o.source.Store, stores)
	}
	return all, unreadable, nil
}

// firstCopies returns each backup once, from the first store that has it. It also returns an error if there are backups
// for which no store has a readable manifest.
func firstCopies(stores []source.Store, contents []content) (all []storedBackup, _ error) {
	seen := make(map[string]bool)
	var problems []snapshot.Problem
	for i, in := range contents {
		for _, b := range in.backups {
			if !seen[b.ID] {
				seen[b.ID] = true
				all = append(all, storedBackup{b, stores[i].Catalog})
			}
		}
		problems = append(problems, in.problems...)
	}

	problems = slices.DeleteFunc(problems, func(p snapshot.Problem) bool { return seen[p.ID] })
	if len(problems) == 0 {
		return all, nil
	}
	first := problems[0]
	return all, fmt.Errorf("%s could not be read or copied, including %s: %w",
		english.Plural(len(problems), "backup", ""), first.ID, first.Err)
}
