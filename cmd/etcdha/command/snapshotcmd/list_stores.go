package snapshotcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// content holds the data that snapshot list shows for one store, or merged for all stores.
type content struct {
	store    string
	backups  []*snapshot.Backup // oldest first
	problems []snapshot.Problem
	rows     []listed           // without --history
	sound    []*snapshot.Backup // with --history: the backups not known to be damaged
	lineages []*replay.History  // with --history: the change history of each lineage that has a backup in the sound field

	// suspicious is the store's newest backup, if that backup is suspicious. trusted is the last trusted backup. Both may be nil.
	suspicious, trusted *snapshot.Backup
}

func (o *listOptions) read(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) (_ *content, err error) {
	in := &content{store: catalog.Store.String()}
	in.backups, in.problems, err = catalog.List(ctx)
	if err != nil {
		return nil, err
	}

	if o.history {
		in.sound, err = withoutDamaged(ctx, catalog, slices.Clone(in.backups))
		if err == nil {
			in.lineages, err = replay.Lineages(ctx, catalog, in.sound)
		}
		return in, err
	}
	if !o.store.HasCluster(c) && len(in.backups)+len(in.problems) > 0 {
		logOtherClusters(ctx, c.Log, catalog)
	}

	in.suspicious = catalog.NewestSuspicious(in.backups)
	if in.suspicious != nil {
		in.trusted, err = catalog.LastTrusted(ctx, in.suspicious)
		if err != nil {
			c.Log.Warn("cannot compare the suspicious backup with the last trusted one", "error", err)
		}
	}

	in.rows, err = withReports(ctx, c.Log, catalog, in.backups)
	if len(o.store.URLs.Value()) > 1 {
		for i := range in.rows {
			in.rows[i].Stores = []string{in.store}
		}
		for i, p := range in.problems {
			in.problems[i].Err = fmt.Errorf("%s: %w", in.store, p.Err)
		}
	}
	return in, err
}

// merge combines the contents of all stores. Each backup gets a single row, from the first store that has it, so that
// scripts can count backups.
func merge(all []*content) *content {
	merged := new(content)
	rowOf := make(map[string]int)
	for _, in := range all {
		merged.backups = append(merged.backups, in.backups...)
		merged.problems = append(merged.problems, in.problems...)
		merged.sound = append(merged.sound, in.sound...)
		merged.lineages = append(merged.lineages, in.lineages...)
		for _, r := range in.rows {
			if i, ok := rowOf[r.ID]; ok && len(all) > 1 {
				merged.rows[i].Stores = append(merged.rows[i].Stores, in.store)
			} else {
				rowOf[r.ID] = len(merged.rows)
				merged.rows = append(merged.rows, r)
			}
		}
	}

	byStart := func(a, b *snapshot.Backup) int { return a.Started.Compare(b.Started) }
	slices.SortStableFunc(merged.backups, byStart)
	slices.SortStableFunc(merged.sound, byStart)
	slices.SortStableFunc(merged.rows, func(a, b listed) int { return a.Started.Compare(b.Started) })
	return merged
}

// noBackups explains an empty list. It returns an error if a store has failed, or if the name or the URL is probably wrong.
func noBackups(ctx context.Context, c *cmdline.Call, o *option.Store, stores *source.Stores) error {
	if len(stores.Failed) > 0 {
		return stores.Failed[0].Reason
	}

	for _, s := range stores.Open {
		if err := option.NoBackups(ctx, c.Log, s.Catalog); err != nil {
			return o.WithNearby(ctx, c, err, stores.Open...)
		}
	}

	o.WarnOfNearby(ctx, c, stores.Open...)
	return nil
}

// printStores prints a separate list of backups for each store. The same backup can have different holds (protection from
// pruning) and verification results in different stores.
func (o *listOptions) printStores(c *cmdline.Call, stores []source.Store, all []*content) error {
	w := c.Stdout
	for i, in := range all {
		if i > 0 {
			fmt.Fprintln(w)
		}
		console.Printf(w, "Store %s: %s\n", in.store, english.Plural(len(in.rows), "backup", ""))
		if err := printList(w, in.rows); err != nil {
			return err
		}
	}

	o.printSuspiciousOnce(c, stores, all)
	return nil
}

// printSuspiciousOnce warns once of each store's newest suspicious backup. The advised commands name all stores that have it.
func (o *listOptions) printSuspiciousOnce(c *cmdline.Call, stores []source.Store, all []*content) {
	var distinct []*content
	storeFlags := make(map[string]string) // by the id of the backup
	for i, in := range all {
		if in.suspicious == nil {
			continue
		}
		if storeFlags[in.suspicious.ID] == "" {
			distinct = append(distinct, in)
		}
		storeFlags[in.suspicious.ID] += " --store " + text.Quote(o.store.URLElsewhere(stores[i].URL))
	}

	for _, in := range distinct {
		in.printIfSuspicious(c.Stdout, storeFlags[in.suspicious.ID]+o.store.RepeatFor(c))
	}
}
