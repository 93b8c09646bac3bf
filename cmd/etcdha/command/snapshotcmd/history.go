package snapshotcmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
)

// listHistory lists the periods of which every moment can be restored. A damaged backup is not in backups.
func listHistory(ctx context.Context, c *cmdline.Call, o *listOptions, catalog *snapshot.Catalog, backups []*snapshot.Backup) error {
	lineages := make(map[string][]*snapshot.Backup)
	for _, b := range backups {
		if b.Kind == snapshot.KindOrdinary {
			lineages[b.Cluster.Lineage] = append(lineages[b.Cluster.Lineage], b)
		}
	}
	var all []snapshot.Period
	var captured time.Time // the end of the newest log
	for _, name := range slices.Sorted(maps.Keys(lineages)) {
		own := lineages[name]
		if !slices.ContainsFunc(own, (*snapshot.Backup).Trusted) { // it is not chosen for a moment
			continue
		}
		for _, b := range own {
			all = append(all, b.Period())
		}
		h, err := replay.Of(ctx, catalog, own...)
		if err != nil {
			return err
		}
		if h.Damage() != nil {
			c.Log.Warn("the log is damaged", "error", h.Damage())
		}
		for _, p := range h.Periods() {
			if all = append(all, p); p.Until.After(captured) {
				captured = p.Until
			}
		}
	}
	periods := snapshot.Periods(all)
	if done, err := o.format.Print(c.Stdout, slices.Concat([]snapshot.Period{}, periods)); done {
		return err
	}
	if err := printHistory(c.Stdout, periods); err != nil || len(periods) == 0 {
		return err
	}
	last := periods[len(periods)-1]
	if !captured.IsZero() {
		fmt.Fprintf(c.Stdout, "\nA restore of now would lose at most the last %s.\n", max(cmdline.Now().Sub(last.Until), 0).Round(100*time.Millisecond))
	}
	console.PrintNext(c.Stdout, "etcdha restore --at %s%s%s", option.InUTC(last.Since), o.store.Repeat(c), o.store.MissingIdentity(backups...))
	return nil
}

func printHistory(w io.Writer, periods []snapshot.Period) error {
	tab := console.NewColumns(w)
	fmt.Fprintln(tab, "SINCE\tUNTIL\tREVISIONS\tBACKUPS\tHOLE BEFORE")
	for i, p := range periods {
		hole := "-"
		switch {
		case i > 0 && periods[i-1].Lineage != p.Lineage:
			hole = "another lineage"
		case i > 0:
			hole = p.Since.Sub(periods[i-1].Until).Round(time.Second).String()
		}
		console.PrintRow(tab, option.InUTC(p.Since), p.Until.UTC().Format(time.RFC3339), fmt.Sprintf("%d to %d", p.First, p.Last), p.Backups, hole)
	}
	return tab.Flush()
}
