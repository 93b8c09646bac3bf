package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
)

// saveOptions are the flags of snapshot save.
type saveOptions struct {
	noClobber, emergency bool
	liveHash             string
	from, dataDir        string
	spoolDir             string
	files                cli.StringSlice
	seal                 option.Seal
	store                option.Store
	etcd                 option.Connection
	format               option.Format

	result         saveResult
	printsManifest bool // print the manifest as JSON instead of the usual text
}

// RecoverSaveCommand returns the hidden save command that etcdha recover runs on a host. It prints the manifest, so
// that recover can identify the backup.
func RecoverSaveCommand() *cli.Command {
	o := &saveOptions{printsManifest: true}
	command := newSaveCommand(o)
	command.Action = cmdline.UrgentAction(saveWithResult, o)
	command.Hidden = true
	command.Usage = "take a backup, and print its manifest (used by etcdha recover)"
	command.UsageText = ""
	command.Description = ""
	return command
}

func saveCommand() *cli.Command { return newSaveCommand(new(saveOptions)) }

func newSaveCommand(o *saveOptions) *cli.Command {
	o.store.Need = func(c *cmdline.Call) option.Need {
		if len(c.Args) > 0 { // as in etcdctl, a FILE is the only target
			return option.WantsNoStore
		}
		return option.NeedsStore
	}

	return &cli.Command{
		Name:  "save",
		Usage: "take a snapshot from a member, verify it, and store it",
		UsageText: `etcdha snapshot save backup.db
etcdha snapshot save --store /var/backups/etcd
etcdha snapshot save --store s3://bucket/prefix --recipients-file recipients.txt`,
		ArgsUsage: "[FILE]",
		Description: `FILE gets the same bytes that etcdctl would write. It is replaced atomically after the
snapshot is verified. If the old FILE has a higher revision N, it is kept as FILE.revN.
With - as FILE, the snapshot goes to stdout after it is verified; if verification fails,
nothing is written.

--store adds a backup to a store: compressed, with a manifest, and encrypted if --encrypt-to
is given, which a bucket requires. The snapshot is read once and written to FILE and every
store; a failure of one store does not affect the others.`,
		Flags: slices.Concat([]cli.Flag{
			cmdline.DryRunFlag(),
			&cli.BoolFlag{Name: "no-clobber", Destination: &o.noClobber, Usage: "refuse to replace FILE"},
			&cli.StringFlag{Name: "live-hash", Destination: &o.liveHash, Value: string(snapshot.LiveAuto),
				Action: cmdline.OneOf("live-hash", string(snapshot.LiveAuto), string(snapshot.LiveOn), string(snapshot.LiveOff)),
				Usage: "`WHEN` to compare the snapshot with the live member: on, off or auto; " +
					"auto compares only when saving to a store, and only if comparing takes under a second"},
			&cli.BoolFlag{Name: "emergency", Destination: &o.emergency,
				Usage: "save from one member even if the cluster has no leader; \"latest\" never selects an emergency backup"},
			&cli.StringFlag{
				Name:        "from",
				Destination: &o.from,
				Value:       string(snapshot.FromAuto),
				Action:      cmdline.OneOf("from", string(snapshot.FromAuto), string(snapshot.FromHost), string(snapshot.FromStream)),
				Usage:       "`SOURCE` of the db: host (copy the local member's file), stream (download from a member), or auto (host if possible)",
			},
			&cli.StringFlag{Name: "data-dir", Destination: &o.dataDir,
				Usage: "data `DIRECTORY` of the member on this host (default: the directory that the running etcd uses)"},
			option.WithFilesFlag(&o.files),
			option.SpoolFlag(&o.spoolDir),
			o.formatFlag(),
		}, o.seal.Flags(), o.store.FlagsFor("`URL` or directory for the backup; may be repeated"), o.etcd.Flags()),
		Action: cmdline.Action(saveWithResult, o),
	}
}

func save(ctx context.Context, c *cmdline.Call, o *saveOptions) error {
	s := snapshot.SaveOptions{
		NoClobber: o.noClobber, Emergency: o.emergency, SpoolDir: o.spoolDir, LiveHash: snapshot.LiveHash(o.liveHash),
		Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version, Progress: c.Progress("snapshot"), Waiting: c.Waiting,
	}
	if err := o.chooseTarget(c, &s); err != nil {
		return err
	}
	if s.Out != nil {
		signal.Ignore(syscall.SIGPIPE) // a closed pipe must not kill the process before the stores have their backup
	}

	writer, err := o.store.Settings.NewWriter(c, o.files.Value())
	if err != nil {
		return err
	}
	writer.Fails = true
	if c.Would("save a snapshot to %s", strings.Join(slices.Concat(c.Args, o.store.URLs.Value()), ", ")) {
		return nil
	}

	urls, lost, err := option.OpenToSave(ctx, c, &o.store, &s)
	if err != nil && !o.rescuesToFile(c) {
		return err
	}
	if err != nil {
		lost, s.Catalogs = err, nil
	}
	for _, catalog := range s.Catalogs {
		option.ShowHidden(c, catalog)(ctx)
	}
	if lost != nil && len(s.Catalogs) == 0 {
		if s.File == "" && s.Out == nil {
			return lost
		}
		// No store is usable. Still save the snapshot to FILE, and return the stores' errors at the end.
		writer = new(option.Writer)
	}

	o.etcd.AsksLearner = s.Emergency
	config, err := o.etcd.Config(ctx, c)
	if err != nil {
		return err
	}
	cluster, err := snapshot.Connect(ctx, config, c.Log)
	if err != nil {
		return err
	}
	defer cluster.Close()

	if s.Emergency && len(urls) > 0 {
		var refused error
		urls, refused = o.joinBackups(ctx, c, cluster.ID, &s, urls)
		lost = errors.Join(lost, refused)

		hasTarget := len(s.Catalogs) > 0 || s.File != "" || s.Out != nil
		if refused != nil && !hasTarget {
			return lost
		}
	}

	local := &snapshot.Host{From: snapshot.From(o.from), DataDir: o.dataDir}
	s.Member, err = option.ChooseMember(ctx, cluster, local, s.Emergency)
	if err != nil {
		return err
	}
	if !s.Member.OnHost() {
		c.Log.Debug("streaming", "member", s.Member.String(), "role", console.Role(s.Member), "size", console.Size(s.Member.Status.DbSize))
	}

	saved, err := writer.Save(ctx, s, cluster.Endpoints())
	if saved != nil {
		o.result.add(saved, s.File)
		err = errors.Join(err, o.print(c, s, saved, urls))
	}
	return errors.Join(err, lost)
}

// rescuesToFile reports whether the command saves an emergency backup to a FILE. No store may prevent that, because the member
// may not survive until a second attempt.
func (o *saveOptions) rescuesToFile(c *cmdline.Call) bool { return o.emergency && len(c.Args) > 0 }

func (o *saveOptions) print(c *cmdline.Call, s snapshot.SaveOptions, saved *snapshot.Saved, urls []string) error {
	warnOfOldFile(c, saved)
	for i, stored := range saved.Stores {
		// Assume that the user sees stdout only if it is a terminal. Cron jobs usually discard stdout.
		isShown := c.Bars && console.IsTerminal(c.Stdout)
		if stored.Err == nil && !stored.Backup.Trusted() && !isShown {
			warnOfSuspicious(c, stored, o.store.RepeatFor(c, urls[i]))
		}
	}

	w := c.Stdout
	if s.Out != nil {
		w = c.Stderr
	}
	if o.printsManifest && len(saved.Stores) > 0 && saved.Stores[0].Err == nil {
		_, err := option.JSON.Print(w, saved.Stores[0].Backup.Manifest)
		return err
	}
	printSaved(w, c.Args, s, saved)
	printAfterSave(w, c, o, s, saved, urls)
	return nil
}

// warnOfOldFile names the snapshot that was kept beside FILE, if any. It uses the log, because cron jobs usually discard stdout.
func warnOfOldFile(c *cmdline.Call, saved *snapshot.Saved) {
	switch old := saved.OldFile; {
	case old == nil:
	case old.Err != nil:
		c.Log.Warn("kept the old file as "+text.Line(old.Path)+", because its revision cannot be read", "error", old.Err,
			"hint", "if the cluster has all its data, delete that file")
	default:
		c.Log.Warn(fmt.Sprintf("kept the old snapshot as %s: it has revision %d, but the new one has only revision %d",
			text.Line(old.Path), old.Revision, saved.Report.CurrentRevision()),
			"hint", "if the cluster has lost its data, restore that file; otherwise delete it")
	}
}

// chooseTarget sets the output file or stdout, and the options for compression and encryption.
func (o *saveOptions) chooseTarget(c *cmdline.Call, s *snapshot.SaveOptions) error {
	switch {
	case len(c.Args)+len(o.store.URLs.Value()) == 0:
		return fail.WithHint(fail.Usagef("nowhere to save to"), "give a FILE, or --store, or both")
	case len(c.Args) == 0:
	case c.Args[0] != "-":
		s.File = c.Args[0]
	case console.IsTerminal(c.Stdout):
		return fail.WithHint(fail.Usagef("refusing to write a snapshot to a terminal"), "redirect stdout to a file or a pipe")
	default:
		s.Out = c.Private(console.DataWriter(c.Stdout))
	}

	if len(o.store.URLs.Value()) > 0 {
		if err := o.seal.Apply(s); err != nil {
			return err
		}
		if o.rescuesToFile(c) {
			o.store.SkipsIfPlain = !o.store.IsTyped(c)
			return nil
		}
		return option.CheckBuckets(c, &o.store, s.Seal)
	}
	protects, err := o.seal.CheckFile(c)
	if err != nil {
		return err
	}
	if protects && len(c.Args) > 0 {
		c.Log.Info("the file is neither encrypted nor signed: the encryption and signing keys in the environment apply only to stores",
			"file", c.Args[0])
	}
	return o.seal.Compress(s)
}

func printSaved(w io.Writer, args []string, s snapshot.SaveOptions, saved *snapshot.Saved) {
	if saved.File {
		fmt.Fprintf(w, "Snapshot saved at %s\n", text.Line(args[0])) // the same wording as etcdctl
	}

	checks := saved.Checks
	for _, stored := range saved.Stores {
		if stored.Err != nil {
			console.Printf(w, "%s in %s\n", console.Paint(w, console.Red, "NO BACKUP"), stored.Catalog.Store)
			continue
		}
		console.Printf(w, "Backup %s in %s\n", stored.Backup.ID, stored.Catalog.Store)
		if len(saved.Stores) > 1 {
			stored.Check.Detail += ", in " + stored.Catalog.Store.String()
		}
		checks = append(snapshot.Checks{stored.Check}, checks...)
	}

	if s.Emergency {
		fmt.Fprintln(w, console.Paint(w, console.Yellow, "EMERGENCY: "+
			"the snapshot has only one member's data, and may lack writes that other members had. \"latest\" never selects an emergency backup"))
	}
	fmt.Fprintf(w, "Server version %s\n", s.Member.Status.Version)
	fmt.Fprintf(w, "\n  %s from %s, a %s: revision %d, %s\n", console.Size(saved.Size), text.Line(s.Member.String()), console.Role(s.Member),
		saved.Report.Revision, english.Plural(int(saved.Report.TotalKeys), "key", ""))
	console.PrintChecks(w, checks)
}

// printAfterSave prints how to rehearse a restore of the backup in the first store that received it. If no store received
// it, the suggested command rehearses the snapshot file instead.
func printAfterSave(w io.Writer, c *cmdline.Call, o *saveOptions, s snapshot.SaveOptions, saved *snapshot.Saved, urls []string) {
	first := slices.IndexFunc(saved.Stores, func(stored snapshot.Stored) bool { return stored.Err == nil })
	if first < 0 {
		if s.File != "" {
			console.PrintNext(w, advice.Commandf("etcdha restore rehearse %s", text.Quote(s.File)))
		}
		return
	}

	var suspicious snapshot.Stored
	var suspiciousIn []string
	for i, stored := range saved.Stores {
		if stored.Err == nil && !stored.Backup.Trusted() {
			suspicious = stored
			suspiciousIn = append(suspiciousIn, urls[i])
		}
	}
	if len(suspiciousIn) > 0 {
		printSuspicious(w, suspicious.Backup, suspicious.Trusted, o.store.RepeatFor(c, suspiciousIn...))
		return
	}

	b := saved.Stores[first].Backup
	flags := o.store.RepeatFor(c, urls[first]) + o.store.MissingIdentity(b)
	console.PrintNext(w, advice.Commandf("etcdha restore rehearse %s%s", b.ID, flags))
}
