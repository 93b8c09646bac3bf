package snapshotcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// listedPeriod is a row of the history.
type listedPeriod struct {
	snapshot.Period
	Suspicious bool `json:"suspicious,omitempty"` // all backups of its lineage are
}

// listHistory lists the periods of which every moment can be restored.
func listHistory(ctx context.Context, c *cmdline.Call, o *listOptions, catalog *snapshot.Catalog, backups []*snapshot.Backup) error {
	backups, err := withoutDamaged(ctx, catalog, backups)
	if err != nil {
		return err
	}
	lineages, err := replay.Lineages(ctx, catalog, backups)
	if err != nil {
		return err
	}
	periods := []listedPeriod{}
	var trusted []*replay.History
	for _, h := range lineages {
		if h.Damage() != nil {
			c.Log.Warn("the change log is damaged", "error", h.Damage())
		}
		for _, p := range h.Restorable() {
			periods = append(periods, listedPeriod{p, !h.Trusted()})
		}
		if h.Trusted() {
			trusted = append(trusted, h)
		}
	}
	if done, err := o.format.Print(c.Stdout, periods); done {
		return err
	}
	if err := printHistory(c.Stdout, periods); err != nil || len(trusted) == 0 {
		return err
	}
	newest, flags := trusted[len(trusted)-1], o.store.Repeat(c)+o.store.MissingIdentity(backups...)
	if len(trusted) > 1 {
		flags += " --cluster " + text.Quote(catalog.Cluster+"/"+newest.Lineage())
	}
	if last := lineages[len(lineages)-1]; last != newest {
		console.Printf(c.Stdout, "\nThe newest lineage is suspicious: now means the one before it, until etcdha snapshot accept ID.\n")
	}
	console.PrintNext(c.Stdout, "etcdha restore rehearse %s%s", printLoss(c.Stdout, newest), flags)
	return nil
}

func withoutDamaged(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) ([]*snapshot.Backup, error) {
	var reading errgroup.Group
	reading.SetLimit(parallelReports)
	for i, b := range backups {
		reading.Go(func() error {
			damaged, err := catalog.FoundDamaged(ctx, b)
			if damaged {
				backups[i] = nil
			}
			return err
		})
	}
	err := reading.Wait()
	return slices.DeleteFunc(backups, func(b *snapshot.Backup) bool { return b == nil }), err
}

// printLoss says what a restore of now would lose, if changes were captured. It returns the name of the newest state that can be restored.
func printLoss(w io.Writer, h *replay.History) string {
	m, err := h.Now()
	switch loss := cmdline.Now().Sub(h.Complete()); {
	case err != nil:
		console.Printf(w, "\nA restore of now would fail: %s\n", err.Error())
	case len(h.Periods()) == 0:
	case loss < 0:
		fmt.Fprintf(w, "\nWhat a restore of now would lose is not known: the store is dated %s ahead of this clock.\n", roundUp(-loss))
	default:
		fmt.Fprintf(w, "\nA restore of now would lose at most the last %s.\n", roundUp(loss))
	}
	if m == nil {
		return snapshot.Latest
	}
	return source.Now
}

func roundUp(d time.Duration) time.Duration {
	const step = 100 * time.Millisecond
	return (d + step - 1).Truncate(step)
}

// printHistory has a column for the lineage if there are several.
func printHistory(w io.Writer, periods []listedPeriod) error {
	forked := slices.ContainsFunc(periods, func(p listedPeriod) bool { return p.Lineage != periods[0].Lineage })
	tab := console.NewColumns(w)
	heading := []any{"SINCE", "UNTIL", "REVISIONS", "BACKUPS", "HOLE BEFORE"}
	if forked {
		heading = append(heading, "LINEAGE")
	}
	console.PrintRow(tab, heading...)
	for i, p := range periods {
		hole, lineage := "-", p.Lineage
		switch {
		case i > 0 && periods[i-1].Lineage != p.Lineage:
			hole = "fork"
		case i > 0:
			hole = p.Since.Sub(periods[i-1].Until).Round(time.Second).String()
		}
		if p.Suspicious {
			lineage += " (suspicious)"
		}
		row := []any{option.InUTC(p.Since), p.Until.UTC().Format(time.RFC3339), fmt.Sprintf("%d to %d", p.First, p.Last), p.Backups, hole, lineage}
		console.PrintRow(tab, row[:len(heading)]...)
	}
	return tab.Flush()
}
