package snapshotcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// listedPeriod is a row of the history.
type listedPeriod struct {
	snapshot.Period
	Suspicious bool `json:"suspicious,omitempty"` // every backup of the lineage is suspicious
}

// listHistory lists the time ranges that allow a point-in-time restore.
func listHistory(ctx context.Context, c *cmdline.Call, o *listOptions, stores *source.Stores, all *content) error {
	for _, h := range all.lineages {
		if h.Damage() != nil {
			c.Log.Warn("the change log is damaged", "error", h.Damage())
		}
	}

	periods, trusted := all.periods()
	if done, err := o.format.Print(c.Stdout, periods); done {
		return err
	}
	if err := printHistory(c.Stdout, periods); err != nil || len(trusted) == 0 {
		return err
	}
	if periods[len(periods)-1].Suspicious {
		console.Printf(c.Stdout,
			"\nThe newest lineage (history of the cluster) is marked suspicious, because its backups may be missing data.\n"+
				"A restore to \"now\" therefore selects the previous lineage. If the data is correct, run: %s\n",
			advice.Command("etcdha snapshot accept ID"))
	}

	flags := o.store.Repeat(c) + o.store.MissingIdentity(all.sound...)
	if len(trusted) > 1 {
		choice, err := stores.Choose(ctx, source.Query{Ref: snapshot.Latest, Unattended: true, AnyLineage: true})
		if err != nil {
			return err
		}
		newest := choice.Backup.Cluster.Lineage
		flags += " --cluster " + text.Quote(stores.Open[0].Catalog.Cluster+"/"+newest)
		for _, s := range stores.Open {
			s.Catalog.Lineage = newest
		}
	}

	console.PrintNext(c.Stdout, advice.Commandf("etcdha restore rehearse %s%s", printLoss(ctx, c.Stdout, stores), flags))
	return nil
}

// periods merges the restorable periods of all stores, and lists the trusted lineages. The lineage with the newest
// backup comes last.
func (in *content) periods() (all []listedPeriod, trusted []string) {
	var names []string
	parts := make(map[string][]snapshot.Period)
	isTrusted := make(map[string]bool)
	isCounted := make(map[string]bool)
	for _, b := range in.sound {
		if name := b.Cluster.Lineage; b.Kind == snapshot.KindOrdinary && !isCounted[name+b.ID] {
			if isDated := !isFarFuture(b); isDated || len(parts[name]) == 0 {
				names = append(slices.DeleteFunc(names, func(other string) bool { return other == name }), name)
			}
			parts[name] = append(parts[name], b.Period())
			isCounted[name+b.ID] = true
		}
	}

	for _, h := range in.lineages {
		name := h.Lineage()
		parts[name] = append(parts[name], h.Periods()...)
		isTrusted[name] = isTrusted[name] || h.Trusted()
	}

	all = []listedPeriod{}
	for _, name := range names {
		for _, p := range snapshot.Periods(parts[name]) {
			all = append(all, listedPeriod{p, !isTrusted[name]})
		}
	}
	return all, slices.DeleteFunc(names, func(name string) bool { return !isTrusted[name] })
}

// isFarFuture reports whether a backup is dated so far in the future that its date cannot be used for ordering.
func isFarFuture(b *snapshot.Backup) bool {
	return (&snapshot.Catalog{Now: cmdline.Now}).IsFarFuture(b.Started)
}

func withoutDamaged(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) ([]*snapshot.Backup, error) {
	err := snapshot.ReadEach(ctx, backups, func(ctx context.Context, i int, b *snapshot.Backup) error {
		damaged, err := catalog.FoundDamaged(ctx, b)
		if damaged {
			backups[i] = nil
		}
		return err
	})
	return slices.DeleteFunc(backups, func(b *snapshot.Backup) bool { return b == nil }), err
}

// printLoss prints how much a restore to "now" would lose, if the stores have a change log. It returns "now" or "latest",
// whichever names the newest restorable state.
func printLoss(ctx context.Context, w io.Writer, stores *source.Stores) string {
	now, err := stores.Choose(ctx, source.Query{Ref: source.Now})
	if err != nil {
		console.Printf(w, "\nRestoring to \"now\" would fail: %s\n", err.Error())
	}
	if err != nil || now.History == nil {
		return snapshot.Latest
	}

	h := now.History
	switch loss := cmdline.Now().Sub(h.Complete()); {
	case len(h.Periods()) == 0:
	case loss < 0:
		fmt.Fprintf(w, "\nCannot estimate the possible data loss: the store's timestamps are %s ahead of this host's clock.\n",
			roundUp(-loss))
	default:
		fmt.Fprintf(w, "\nRestoring to \"now\" would lose at most the last %s.\n", roundUp(loss))
	}

	if now.Moment == nil {
		return snapshot.Latest
	}
	return source.Now
}

func roundUp(d time.Duration) time.Duration {
	const step = 100 * time.Millisecond
	return (d + step - 1).Truncate(step)
}

// printHistory prints the periods as a table. The lineage column appears only if there are several lineages.
func printHistory(w io.Writer, periods []listedPeriod) error {
	forked := slices.ContainsFunc(periods, func(p listedPeriod) bool { return p.Lineage != periods[0].Lineage })
	tab := console.NewColumns(w)
	heading := []any{"SINCE", "UNTIL", "REVISIONS", "BACKUPS", "HOLE BEFORE"}
	if forked {
		heading = append(heading, "LINEAGE")
	}
	console.PrintRow(tab, heading...)

	for i, p := range periods {
		hole := "-"
		lineage := p.Lineage
		switch {
		case i > 0 && periods[i-1].Lineage != p.Lineage:
			hole = "fork"
		case i > 0:
			hole = p.Since.Sub(periods[i-1].Until).Round(time.Second).String()
		}
		if p.Suspicious {
			lineage += " (suspicious)"
		}

		since, until := formatPeriod(p.Period)
		row := []any{since, until, fmt.Sprintf("%d to %d", p.First, p.Last), p.Backups, hole, lineage}
		console.PrintRow(tab, row[:len(heading)]...)
	}
	return tab.Flush()
}

// formatPeriod rounds the start of a period up and its end down to whole seconds, so that --at accepts both times. If the
// period contains no whole-second time, both times keep their fractions.
func formatPeriod(p snapshot.Period) (since, until string) {
	if p.Until.Truncate(time.Second).Before(p.Since) {
		return p.Since.UTC().Format(time.RFC3339Nano), p.Until.UTC().Format(time.RFC3339Nano)
	}
	return option.InUTC(p.Since), p.Until.UTC().Format(time.RFC3339)
}
