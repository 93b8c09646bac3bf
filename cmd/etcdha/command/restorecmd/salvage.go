package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot"
)

// salvageOptions are the flags of restore salvage.
type salvageOptions struct {
	out      string
	spoolDir string
	format   option.Format
	seal     option.Seal
	store    option.Store
}

func salvageCommand() *cli.Command {
	o := new(salvageOptions)
	return &cli.Command{
		Name:  "salvage",
		Usage: "make a snapshot from the data directories of members that lost their quorum",
		UsageText: `etcdha restore salvage /var/lib/etcd /root/etcd-of-m2
etcdha restore salvage /var/lib/etcd /root/etcd-of-m2 --out salvaged.db`,
		ArgsUsage: "DIR...",
		Description: `Stop the members first. DIR is the data directory of a member, or a copy of it from
another host. Name as many as there are: with a majority of them, no acknowledged write is
lost. The directories are only read. Without --out and --store on the command line, the
command only shows what they have.`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "out", Destination: &o.out, Usage: "`FILE` that gets the snapshot"},
			option.SpoolFlag(&o.spoolDir), o.format.Flag(),
		}, o.seal.Flags(), o.store.FlagsFor("`URL` or directory that gets a backup; may be repeated")),
		Action: cmdline.Action(salvageMembers, o),
	}
}

func salvageMembers(ctx context.Context, c *cmdline.Call, o *salvageOptions) error {
	if len(c.Args) == 0 {
		return fail.WithHint(fail.Usagef("no data directory given"), "name those of all members that are left, such as /var/lib/etcd")
	}
	plan, err := salvage.Open(ctx, c.Args...)
	if err != nil {
		return err
	}
	defer plan.Close()
	newest := newestBackup(ctx, c, &o.store) // before another one is written
	result, saved, err := o.write(ctx, c, plan)
	if err != nil && result == nil {
		return err
	}
	compared := compareWithBackup(plan, result, newest)
	out := newSalvageOutput(plan, result)
	out.NewestBackup = compared
	if done, printErr := o.format.Print(c.Stdout, out); done {
		return errors.Join(err, printErr)
	}
	printSalvage(c.Stdout, plan, result)
	compared.print(c.Stdout)
	if saved != nil {
		for _, stored := range saved.Stores {
			if stored.Err == nil {
				console.Printf(c.Stdout, "\nBackup %s in %s\n", stored.Backup.ID, stored.Catalog.Store)
			}
		}
	}
	switch {
	case result == nil:
		console.PrintNext(c.Stdout, "etcdha restore salvage%s --out FILE", quoteAll(c.Args))
	case o.out != "":
		fmt.Fprintf(c.Stdout, "\nSnapshot saved at %s\n", text.Line(o.out))
		console.PrintNext(c.Stdout, "etcdha restore rehearse %s", text.Quote(o.out))
	}
	return err
}

// write writes the snapshot to --out, and to the stores that were typed: the one of the environment is for other commands.
// Without any of them, it does nothing. If it fails, it returns a result only if the snapshot was kept somewhere.
func (o *salvageOptions) write(ctx context.Context, c *cmdline.Call, plan *salvage.Plan) (*salvage.Result, *snapshot.Saved, error) {
	stored := c.IsTyped("store")
	if o.out == "" && !stored {
		return nil, nil, nil
	}
	s := snapshot.SaveOptions{Emergency: !plan.Complete, SpoolDir: o.spoolDir, Now: cmdline.Now, Random: cmdline.Random, Log: c.Log, Version: c.Version}
	var lost error
	if stored { // before the work begins
		if err := o.seal.Apply(&s); err != nil {
			return nil, nil, err
		}
		var err error
		if _, lost, err = option.OpenStores(ctx, c, &o.store, &s); err != nil {
			return nil, nil, err
		}
		if lost != nil && len(s.Catalogs) == 0 && o.out == "" {
			return nil, nil, lost
		}
	}
	file := o.out
	if file == "" {
		dir, err := option.NewSpoolDir(o.spoolDir)
		if err != nil {
			return nil, nil, err
		}
		defer dir.Close()
		file = filepath.Join(dir.Path, "snapshot.db")
	}
	best := plan.Members[0]
	c.Log.Info("applying the log", "member", best.Dir)
	result, err := plan.Write(ctx, file)
	if err != nil {
		return nil, nil, errors.Join(err, lost)
	}
	if len(s.Catalogs) == 0 {
		return result, nil, lost
	}
	s.Member = snapshot.Gone(file, best.Cluster, best.Member, best.Name, result.Report)
	saved, err := snapshot.Save(ctx, s)
	if saved == nil && o.out == "" {
		result = nil
	}
	return result, saved, errors.Join(err, lost)
}

func quoteAll(args []string) string {
	var b strings.Builder
	for _, arg := range args {
		b.WriteString(" " + text.Quote(arg))
	}
	return b.String()
}

func printSalvage(w io.Writer, plan *salvage.Plan, result *salvage.Result) {
	tab := console.NewColumns(w)
	console.PrintRow(tab, "MEMBER", "LAST ENTRY", "TERM", "WRITTEN", "DIRECTORY", "")
	for _, m := range plan.Members {
		console.PrintRow(tab, nameOf(m), m.Last.Index, m.Last.Term, m.Written.UTC().Format(time.DateTime), m.Dir, damageOf(m))
	}
	_ = tab.Flush()
	best := plan.Members[0]
	if plan.Complete {
		fmt.Fprintf(w, "\n%s: %d of %d voters are here, and %s has the newest log.\nIf one was copied while its etcd ran, keys can be missing\n", console.Paint(w, console.Green, "Every acknowledged write can be recovered"), plan.Survivors, plan.Voters, text.Line(nameOf(best)))
	} else {
		fmt.Fprintf(w, "\n%s: %d of %d voters are here with an intact log\n", console.Paint(w, console.Red, "Writes may be missing"), plan.Survivors, plan.Voters)
	}
	for _, m := range plan.Strangers {
		console.Printf(w, "%s is not a member by the log in %s. If it was removed, leave it out. If the other one was started with --force-new-cluster, leave that out\n", m.Dir, best.Dir)
	}
	if result == nil {
		return
	}
	if !plan.Complete {
		fmt.Fprintf(w, "What was written after revision %d may be missing\n", result.Certain)
	}
	fmt.Fprintf(w, "  %s: revision %d, %d keys\n", console.Size(result.Report.TotalSize), result.Report.Revision, result.Report.TotalKeys)
	fmt.Fprintf(w, "  %d entries of the log were applied to the db\n", result.Applied)
	if result.Unconfirmed > 0 {
		fmt.Fprintf(w, "  %d of them may never have been acknowledged to a client; they are included\n", result.Unconfirmed)
	}
	if result.Refused > 0 {
		fmt.Fprintf(w, "  %s\n", console.Paint(w, console.Yellow, english.Plural(result.Refused, "request", "")+" of a user without permission left out; etcd before 3.5.36 and 3.6.11 may have accepted such"))
	}
	if result.OverQuota > 0 {
		fmt.Fprintf(w, "  %s\n", console.Paint(w, console.Yellow, english.Plural(result.OverQuota, "nested transaction", "")+" included although the db was full; only etcd before 3.5.33, 3.6.14 and 3.7.1 accepts such"))
	}
}

// nameOf returns the name of a member, or its id if no db has the name.
func nameOf(m *salvage.Member) string {
	if m.Name == "" {
		return fmt.Sprintf("%x", m.Member)
	}
	return m.Name
}

func damageOf(m *salvage.Member) string {
	var damage []string
	for _, err := range []error{m.LogErr, m.DBErr} {
		if err != nil {
			damage = append(damage, err.Error())
		}
	}
	return strings.Join(damage, "; ")
}

// salvageOutput is the output of restore salvage for programs.
type salvageOutput struct {
	Complete  bool            `json:"complete"` // every acknowledged write can be recovered
	Voters    int             `json:"voters"`
	Survivors int             `json:"survivors"` // voters with an intact log
	Members   []salvageMember `json:"members"`   // the one with the newest log first
	Snapshot  *salvagedFile   `json:"snapshot,omitempty"`

	NewestBackup *comparedBackup `json:"newestBackup,omitempty"` // in the store
}

type salvageMember struct {
	ID        string    `json:"id"` // in hex
	Name      string    `json:"name,omitempty"`
	Directory string    `json:"directory"`
	Term      uint64    `json:"term"` // of the last entry
	Index     uint64    `json:"index"`
	Written   time.Time `json:"written"`
	Damage    string    `json:"damage,omitempty"`
}

type salvagedFile struct {
	Revision        int64 `json:"revision"`
	CertainRevision int64 `json:"certainRevision"` // later writes may be missing, unless complete
	Entries         int   `json:"entries"`         // of the log that were applied
	Unconfirmed     int   `json:"unconfirmed"`     // of these, entries that may never have been acknowledged
	Refused         int   `json:"refused"`         // requests whose user lacks a permission that older members did not ask for
	OverQuota       int   `json:"overQuota"`       // nested transactions that only older members accept while the db is full
}

func newSalvageOutput(plan *salvage.Plan, result *salvage.Result) salvageOutput {
	out := salvageOutput{Complete: plan.Complete, Voters: plan.Voters, Survivors: plan.Survivors}
	for _, m := range plan.Members {
		out.Members = append(out.Members, salvageMember{
			ID: fmt.Sprintf("%x", m.Member), Name: m.Name, Directory: m.Dir, Term: m.Last.Term, Index: m.Last.Index,
			Written: m.Written.UTC(), Damage: damageOf(m),
		})
	}
	if result != nil {
		out.Snapshot = &salvagedFile{Revision: result.Report.Revision, CertainRevision: result.Certain, Entries: result.Applied, Unconfirmed: result.Unconfirmed, Refused: result.Refused, OverQuota: result.OverQuota}
	}
	return out
}
