package restorecmd

import (
	"cmp"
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
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// salvageOptions are the flags of restore salvage.
type salvageOptions struct {
	out           string
	dryRun        bool
	acceptMissing bool
	spoolDir      string
	format        option.Format
	seal          option.Seal
	store         option.Store
}

func salvageCommand() *cli.Command {
	o := new(salvageOptions)
	o.store.Need = option.Optional
	o.store.WritesIfTyped = true
	return &cli.Command{
		Name:  "salvage",
		Usage: "make a snapshot from members' data directories after damage or loss of quorum",
		UsageText: `etcdha restore salvage /root/etcd-copy --dry-run
etcdha restore salvage /var/lib/etcd /root/etcd-of-m2 old-snapshot.db --out salvaged.db`,
		ArgsUsage: "DIR... [FILE...]",
		Description: `Stop the members first. DIR is the data directory of a member, or a copy of it from another
host. List all remaining directories. FILE is a snapshot of the same cluster. Damaged
data is replaced from these snapshots and from the backups in the store. The directories
are not modified. If the command line has neither --out nor --store, the command only shows
what can be recovered.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "out", Destination: &o.out, Usage: "write the snapshot to this `FILE`"},
			&cli.BoolFlag{Name: "dry-run", Destination: &o.dryRun,
				Usage: "do a trial run in --spool-dir, print the result, and delete the temporary files"},
			&cli.BoolFlag{
				Name:        "accept-missing",
				Destination: &o.acceptMissing,
				Usage:       "recover all remaining data, even though objects may be outdated or missing, and deleted objects may reappear",
			},
			option.SpoolFlag(&o.spoolDir), o.format.Flag(),
		}, o.seal.Flags(), o.store.FlagsFor("`URL` or directory to read backups from and to save the result to; may be repeated")),
		Action: cmdline.UrgentAction(salvageMembers, o),
	}
}

func salvageMembers(ctx context.Context, c *cmdline.Call, o *salvageOptions) error {
	if option.IsDir(o.out) || slices.ContainsFunc(c.Args, func(arg string) bool { return o.out != "" && option.SameFile(arg, o.out) }) {
		return fail.WithHint(fail.Usagef("--out %s must not be a directory or one of the inputs", o.out), "name a new file")
	}

	plan, err := o.store.OpenSalvage(ctx, c, c.Args, o.spoolDir, salvage.Options{AcceptPartial: o.acceptMissing})
	if err != nil {
		return err
	}
	defer plan.Close()

	if err := o.checkHasBackups(c, plan); err != nil {
		return err
	}

	s := salvaged{Plan: plan.Plan}
	saved := new(snapshot.Saved)
	writes := o.out != "" || o.dryRun || c.IsTyped("store") // a store from the environment is only read, never written
	err = plan.Err()
	if err == nil && writes {
		s, saved, err = o.write(ctx, c, plan)
		if s.result == nil {
			return err
		}
	}

	if plan.Err() != nil && len(plan.Doubtful) > 0 {
		err = fail.ReplaceHint(err, "another member or a backup may still have the undamaged data; "+
			"to make a snapshot without the values that look damaged:\n%s",
			advice.Commandf("%s --accept-missing --out %s", o.repeat(c, plan.Newest), text.Quote(cmp.Or(o.out, "salvaged.db"))))
	}

	out := s.output()
	out.NewestBackup = compareWithBackup(s, plan.Newest)
	if done, printErr := o.format.Print(c.Stdout, out); done {
		return errors.Join(err, printErr)
	}

	s.print(c.Stdout)
	out.NewestBackup.print(c.Stdout)
	for _, stored := range cmp.Or(saved, new(snapshot.Saved)).Stores {
		if stored.Err == nil {
			console.Printf(c.Stdout, "\nBackup %s in %s\n", stored.Backup.ID, stored.Catalog.Store)
		}
	}
	if plan.Err() == nil {
		o.printNext(c, s, plan.Newest)
	}
	return err
}

// checkHasBackups refuses a store without backups if the user has given a key to read them. Its URL is then probably mistyped,
// and the result would be saved there without encryption.
func (o *salvageOptions) checkHasBackups(c *cmdline.Call, plan *option.Salvage) error {
	if !c.IsTyped("store") || plan.Newest != nil {
		return nil
	}

	// A store that cannot be read may be a directory that the save would create.
	wouldBePlain := len(o.store.Identities.Value()) > 0 && !o.seal.IsChosen()
	isEmpty := c.IsTyped("identity") && plan.HasReadStores
	if !wouldBePlain && !isEmpty {
		return nil
	}

	return fail.WithHint(fail.Usagef("found no backup of this cluster in the store, although you gave a key to decrypt backups"),
		"check the URL of --store, and --cluster. To save into a new store, pass --encrypt-to, and omit --identity")
}

// repeat returns this command line with its data directories and its store, encryption and signing flags. It also repeats
// extraFlags.
func (o *salvageOptions) repeat(c *cmdline.Call, newest *snapshot.Backup, extraFlags ...string) advice.Command {
	flags := c.Repeat(extraFlags...) + o.store.Repeat(c) + c.Repeat("encrypt-to", "recipients-file", "sign-key")
	if c.IsTyped("store") && o.wouldBePlain(newest) {
		flags += " --encrypt-to RECIPIENT"
	}
	return advice.Command("etcdha restore salvage" + quoteAll(c.Args) + flags)
}

func (o *salvageOptions) printNext(c *cmdline.Call, s salvaged, newest *snapshot.Backup) {
	if s.result == nil || o.dryRun {
		line := o.repeat(c, newest, "accept-missing") + " --out FILE"
		if c.IsTyped("store") {
			console.PrintThen(c.Stdout, "To write the snapshot file and add it to the store as a backup:", line)
		} else {
			console.PrintNext(c.Stdout, line)
		}
		return
	}
	if o.out == "" {
		return
	}

	fmt.Fprintf(c.Stdout, "\nSnapshot saved at %s\n", text.Line(o.out))
	if s.Verdict == salvage.Partial && newest != nil {
		console.PrintNext(c.Stdout, advice.Commandf("etcdha snapshot diff %s %s%s", newest.ID, text.Quote(o.out), o.store.Repeat(c)))
		return
	}
	console.PrintNext(c.Stdout, advice.Command("etcdha restore rehearse "+text.Quote(o.out)))
}

// write writes the snapshot to --out and to the stores on the command line. After an error, s.result is set only if the
// snapshot was saved somewhere.
func (o *salvageOptions) write(ctx context.Context, c *cmdline.Call, plan *option.Salvage) (s salvaged, saved *snapshot.Saved, err error) {
	best := plan.Members[0]
	save := snapshot.SaveOptions{
		Emergency: !plan.Complete || best.Cluster == 0, Missing: missingRevisions(plan.Plan),
		SpoolDir: o.spoolDir, Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version,
	}

	var lost error
	if c.IsTyped("store") && !o.dryRun { // open the stores first, to fail before the long salvage
		if err = o.seal.Apply(&save); err == nil {
			_, lost, err = option.OpenToSave(ctx, c, &o.store, &save)
		}
		if errors.Is(err, snapshot.ErrUnencrypted) { // the user may have meant --store only as a source
			err = fail.ReplaceHint(err, "%s\nto read the store without saving to it, put its URL into ETCDHA_STORE instead of --store",
				fail.Hint(err))
		}
		if nowhere := len(save.Catalogs) == 0 && o.out == ""; err != nil || nowhere {
			return s, nil, cmp.Or(err, lost)
		}
	}

	c.Log.Info("making the snapshot", "entries", plan.Entries)
	var result *salvage.Result
	file := o.out
	if file == "" || o.dryRun {
		file, result, err = plan.WriteTemporary(ctx)
	} else {
		result, err = plan.Write(ctx, file)
	}
	if err != nil {
		return s, nil, errors.Join(err, lost)
	}

	if len(save.Catalogs) > 0 {
		save.Member = snapshot.Gone(file, best.Cluster, best.Member, best.Name, result.Report)
		saved, err = o.save(ctx, c, save, result.Report.Members)
		if saved == nil && o.out == "" {
			result = nil
		}
	}
	return newSalvaged(ctx, plan.Plan, result, file), saved, errors.Join(err, lost)
}

func (o *salvageOptions) save(
	ctx context.Context, c *cmdline.Call, s snapshot.SaveOptions, members []dbfile.Member,
) (*snapshot.Saved, error) {
	for _, catalog := range s.Catalogs {
		option.ShowHidden(c, catalog)(ctx)
	}

	var endpoints []string
	for _, m := range members {
		endpoints = append(endpoints, m.ClientURLs...)
	}

	settings := o.store.Settings
	// A salvage reads data directories instead of a running cluster, so treat the configured cluster as the live one.
	settings.Live = settings.Cluster
	writer, _ := settings.NewWriter(c, nil) // cannot fail without --with-files
	return writer.Save(ctx, s, endpoints)
}

// wouldBePlain reports whether the newest backup is encrypted, and the user has not decided about the new one.
func (o *salvageOptions) wouldBePlain(newest *snapshot.Backup) bool {
	return newest != nil && newest.Encryption != nil && !o.seal.IsChosen()
}

func quoteAll(args []string) string {
	var b strings.Builder
	for _, arg := range args {
		b.WriteString(" " + text.Quote(arg))
	}
	return b.String()
}
