package snapshotcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
)

// listOptions are the flags of snapshot list.
type listOptions struct {
	history bool
	format  option.Format
	store   option.Store
}

func listCommand() *cli.Command {
	o := new(listOptions)
	return &cli.Command{
		Name:  "list",
		Usage: "list the backups in a store, with their verifications and rehearsals",
		UsageText: `etcdha snapshot list --store /var/backups/etcd
etcdha snapshot list --store /var/backups/etcd --history`,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{
				Name:        "history",
				Destination: &o.history,
				Usage:       "list the time ranges available for point-in-time restore, and the gaps between them",
			},
			o.format.Flag(),
			o.store.DeletedFlag(),
		}, o.store.Flags()...),
		Action: cmdline.Action(list, o),
	}
}

type listed struct {
	*snapshot.Manifest
	Held         bool             `json:"held"`
	Trusted      bool             `json:"trusted"`                // not suspicious, or accepted
	Verification *snapshot.Report `json:"verification,omitempty"` // the latest verification
	Rehearsal    *snapshot.Report `json:"rehearsal,omitempty"`    // the latest rehearsal
	Hidden       *hidden.Backup   `json:"hidden,omitempty"`
	Stores       []string         `json:"stores,omitempty"` // the stores with a copy, if several stores are listed
}

// verified returns the column VERIFIED: the time and result of the backup's last verification. Saving the backup counts as its
// first verification, and a passed rehearsal (a test restore) also counts as one.
//
// A passed rehearsal is shown in place of a later, passed verification that checked only the stored bytes.
func (l listed) verified() string {
	v := l.Verification
	r := l.Rehearsal
	if r != nil && r.Sound() {
		onlyBytes := v != nil && v.Sound() && !v.Reached(snapshot.RungStructure)
		if v == nil || r.Time.After(v.Time) || onlyBytes {
			v = r
		}
	}
	if v == nil {
		return toTheMinute(l.Finished)
	}
	return formatReport(v)
}

// encrypted returns the column ENCRYPTED: "no", or the number of keys that can decrypt the backup.
func (l listed) encrypted() string {
	if l.Encryption == nil {
		return "no"
	}
	return english.Plural(len(l.Encryption.Recipients), "key", "")
}

// unreadable is an entry whose manifest cannot be read or lacks a valid signature.
type unreadable struct {
	ID      string `json:"id"`
	Lineage string `json:"lineage"`
	Error   string `json:"unreadable"`
}

func list(ctx context.Context, c *cmdline.Call, o *listOptions) error {
	stores, err := o.store.OpenAll(ctx, c, 0)
	if err != nil {
		return err
	}
	all, err := source.Read(ctx, stores, func(ctx context.Context, s source.Store) (*content, error) { return o.read(ctx, c, s.Catalog) })
	if err != nil {
		return err
	}
	source.WarnOfPassed(c.Log, stores.Failed)

	merged := merge(all)
	if o.history && len(merged.backups) > 0 {
		return listHistory(ctx, c, o, stores, merged)
	}

	for _, p := range merged.problems {
		c.Log.Warn("a backup is not readable", "id", p.ID, "error", p.Err)
	}
	if len(merged.rows)+len(merged.problems) == 0 {
		if err := noBackups(ctx, c, &o.store, stores); err != nil {
			return err
		}
	}

	if done, err := o.format.Print(c.Stdout, listOutput(merged.rows, merged.problems)); done || len(merged.rows) == 0 {
		return err
	}
	if len(o.store.URLs.Value()) > 1 {
		return o.printStores(c, stores.Open, all)
	}
	err = printList(c.Stdout, merged.rows)
	all[0].printIfSuspicious(c.Stdout, o.store.Repeat(c))
	return err
}

// logOtherClusters logs which other clusters have backups in the store. Without the right to list the
// whole store, it logs nothing.
func logOtherClusters(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog) {
	if clusters, err := catalog.Clusters(ctx); err == nil && len(clusters) > 1 {
		log.Info("the store has several clusters; use --cluster NAME to list another cluster", "listed", catalog.Cluster, "clusters",
			strings.Join(clusters, ","))
	}
}

// withReports reads the latest reports of each backup.
func withReports(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog, backups []*snapshot.Backup) ([]listed, error) {
	rows := make([]listed, len(backups))
	return rows, snapshot.ReadEach(ctx, backups, func(ctx context.Context, i int, b *snapshot.Backup) (err error) {
		rows[i].Manifest = b.Manifest
		rows[i].Held = b.Held()
		rows[i].Trusted = b.Trusted()
		rows[i].Hidden = hidden.Lookup(catalog.Store, b.ID)
		rows[i].Verification, err = report(ctx, log, catalog, b, snapshot.ReportVerification)
		if err == nil {
			rows[i].Rehearsal, err = report(ctx, log, catalog, b, snapshot.ReportRehearsal)
		}
		return err
	})
}

// listOutput returns the list for JSON and YAML. It includes unreadable backups, so that scripts count correctly.
func listOutput(rows []listed, problems []snapshot.Problem) []any {
	out := []any{}
	for _, r := range rows {
		out = append(out, r)
	}
	for _, p := range problems {
		out = append(out, unreadable{ID: p.ID, Lineage: p.Lineage, Error: p.Err.Error()})
	}
	return out
}

// report reads the latest report of a kind. An unreadable report is a warning, not an
// error, so that the backups are still listed.
func report(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog, b *snapshot.Backup, kind string) (*snapshot.Report, error) {
	r, err := catalog.LatestReport(ctx, b, kind)
	if errors.Is(err, fail.ErrVerification) || errors.Is(err, snapshot.ErrNewerFormat) {
		log.Warn("a report of a backup is not readable", "id", b.ID, "error", err)
		return nil, nil
	}
	return r, err
}

// printList prints one line per backup, oldest first. With several lineages, each gets a heading with NAME/LINEAGE and
// its members. NAME/LINEAGE is both the value for --cluster and the directory in the store.
func printList(w io.Writer, rows []listed) error {
	tab := console.NewColumns(w)
	several := slices.ContainsFunc(rows, func(r listed) bool { return r.Cluster.Lineage != rows[0].Cluster.Lineage })
	for i, r := range rows {
		begins := i == 0 || r.Cluster.Lineage != rows[i-1].Cluster.Lineage
		if begins && several {
			if i > 0 {
				fmt.Fprintln(tab)
			}
			console.Printf(tab, "%s/%s: %s\n", r.Cluster.Name, r.Cluster.Lineage, strings.Join(membersOf(rows, r.Cluster.Lineage), ", "))
		}
		if begins {
			fmt.Fprintln(tab, "ID\tREVISION\tKEYS\tDB\tSTORED\tENCRYPTED\tLIVE\tVERIFIED\tREHEARSED")
		}

		id := r.ID
		if r.Kind != snapshot.KindOrdinary {
			id += " (" + r.Kind + ")"
		}
		if !r.Trusted {
			id += " (suspicious)"
		}
		if r.Held {
			id += " (held)"
		}
		if r.Hidden != nil {
			id += " (" + r.Hidden.String() + ")"
		}

		console.PrintRow(tab, id, r.Revision, r.TotalKeys, console.Size(r.DB.Size), console.Size(r.Stored.Size),
			r.encrypted(), r.HashKV.Live, r.verified(), formatReport(r.Rehearsal))
	}
	return tab.Flush()
}

// membersOf returns the names of all members that a lineage has had, in order of appearance. They help to tell apart
// two clusters with the same name.
func membersOf(rows []listed, lineage string) []string {
	var names []string
	for _, r := range rows {
		if r.Cluster.Lineage != lineage {
			continue
		}

		// An old manifest records only the member that the snapshot came from.
		for _, m := range slices.Concat(r.Members, []snapshot.StoredMember{{ID: r.Member.ID, Name: r.Member.Name}}) {
			if name := cmp.Or(m.Name, m.ID); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

func toTheMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04Z") }

func formatReport(r *snapshot.Report) string {
	if r == nil {
		return "-"
	}

	at := toTheMinute(r.Time)
	switch {
	case !r.Sound():
		return "FAILED " + at
	case !r.Passed:
		return "live differed " + at
	case !r.Reached(snapshot.RungStructure):
		return at + " (stored bytes only)"
	}
	return at
}
