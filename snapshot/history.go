package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
)

// A Period is a part of a cluster's history of which every moment can be restored.
type Period struct {
	Lineage string    `json:"lineage"`
	Since   time.Time `json:"since"`
	Until   time.Time `json:"until"`
	First   int64     `json:"firstRevision"`
	Last    int64     `json:"lastRevision"`
	Backups int       `json:"backups"` // that together have it
}

// Period returns the history that the backup has: everything since the newest compaction. If the time of that is not known,
// Since is the time of the backup.
func (m *Manifest) Period() Period {
	first := max(m.CompactRevision, 1) // a cluster begins at 1
	since := m.HistorySince
	if since.IsZero() || since.After(m.Started) {
		since = m.Started
	}
	return Period{m.Cluster.Lineage, since, m.Started, first, max(first, m.Revision), 1}
}

// Periods joins the histories of single backups where none of the revisions between them is missing. The others have holes
// between them. The oldest period is the first.
func Periods(all []Period) []Period {
	all = slices.SortedFunc(slices.Values(all), func(a, b Period) int {
		return cmp.Or(strings.Compare(a.Lineage, b.Lineage), cmp.Compare(a.First, b.First), cmp.Compare(a.Last, b.Last))
	})
	var joined []Period
	for _, p := range all {
		if len(joined) == 0 || joined[len(joined)-1].Lineage != p.Lineage || p.First > joined[len(joined)-1].Last+1 {
			joined = append(joined, p)
			continue
		}
		last := &joined[len(joined)-1]
		last.Last, last.Backups = max(last.Last, p.Last), last.Backups+p.Backups
		if p.Since.Before(last.Since) {
			last.Since = p.Since
		}
		if p.Until.After(last.Until) {
			last.Until = p.Until
		}
	}
	slices.SortStableFunc(joined, func(a, b Period) int { return a.Since.Compare(b.Since) })
	return joined
}

// ResolveRevision finds the backup whose history has a revision. Of several, it is the oldest: the users, alarms and
// leases in it are the nearest. live is that of [Catalog.Resolve].
func (c *Catalog) ResolveRevision(ctx context.Context, revision int64, live func(context.Context) *pb.StatusResponse) (*Backup, error) {
	backups, _, err := c.Line(ctx, live)
	if err != nil {
		return nil, err
	}
	var before, after *Backup // the nearest ones without the revision
	for _, b := range backups {
		p := b.Period()
		switch {
		case revision > p.Last:
			before = b
		case revision >= p.First:
			return b, nil
		case after == nil:
			after = b
		}
	}
	var nearest []string
	if before != nil {
		nearest = append(nearest, fmt.Sprintf("%d (in %s)", before.Period().Last, before.ID))
	}
	if after != nil {
		nearest = append(nearest, fmt.Sprintf("%d (in %s)", after.Period().First, after.ID))
	}
	err = fail.Usagef("no backup of cluster %s in %s contains revision %d", c.Cluster, c.Store, revision)
	if len(nearest) == 0 {
		return nil, fail.WithHint(err, "check the cluster name, and list the backups: etcdha snapshot list")
	}
	hint := "the nearest available revisions: " + strings.Join(nearest, ", ")
	if before != nil && after == nil {
		hint = stillLive + ". " + hint
	}
	return nil, fail.WithHint(err, "%s", hint)
}

// stillLive is for a moment after the newest backup.
const stillLive = "a running Kubernetes cluster keeps 5 minutes of history, and a new backup includes it. Leave the cluster running. " +
	"Run etcdha snapshot save with the same --store and --cluster, then repeat this command"

// ResolveTime finds the first backup that was taken after a time. If any backup has that moment in its history, this one
// has. live is that of [Catalog.Resolve].
func (c *Catalog) ResolveTime(ctx context.Context, at time.Time, live func(context.Context) *pb.StatusResponse) (*Backup, error) {
	backups, _, err := c.Line(ctx, live)
	if err != nil {
		return nil, err
	}
	backups = c.withoutOvertaken(backups)
	for _, b := range backups {
		if !b.Started.Before(at) {
			return b, nil
		}
	}
	err = fail.Usagef("no backup of cluster %s in %s was taken after %s", c.Cluster, c.Store, at.UTC().Format(time.RFC3339))
	if len(backups) == 0 {
		return nil, fail.WithHint(err, "check the cluster name, and list the backups: etcdha snapshot list")
	}
	newest := backups[len(backups)-1]
	return nil, fail.WithHint(err, "%s. If the cluster no longer has that history, use the newest backup: %s", stillLive, newest.ID)
}

// ResolveSince returns as few backups as have the history since a time, oldest first. There can be holes between them. It
// returns none if no backup was taken since. It also returns the unreadable backups since then. live is that of [Catalog.Resolve].
func (c *Catalog) ResolveSince(ctx context.Context, since time.Time, live func(context.Context) *pb.StatusResponse) ([]*Backup, []Problem, error) {
	line, problems, err := c.Line(ctx, live)
	if err != nil {
		return nil, nil, err
	}
	problems = slices.DeleteFunc(problems, func(p Problem) bool {
		taken, ok := idTime(p.ID)
		return ok && taken.Before(since.Truncate(time.Second))
	})
	line = c.withoutOvertaken(line)
	return cover(slices.DeleteFunc(line, func(b *Backup) bool { return b.Started.Before(since) })), problems, nil
}

// cover returns as few backups as together have the changes of all. all is sorted by time. The history of a backup has the
// state at its first revision, and the changes after that.
func cover(all []*Backup) (chosen []*Backup) {
	known := int64(0) // the last revision of the chosen backups
	for i := 0; i < len(all); i++ {
		known = max(known, all[i].Period().First)
		for i+1 < len(all) && all[i+1].Period().First <= known {
			i++
		}
		chosen = append(chosen, all[i])
		known = all[i].Period().Last
	}
	return chosen
}

// Line returns the ordinary backups of one lineage, oldest first, and the unreadable ones. It chooses the lineage as
// [Catalog.Resolve] does.
func (c *Catalog) Line(ctx context.Context, live func(context.Context) *pb.StatusResponse) ([]*Backup, []Problem, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, nil, err
	}
	lineage, err := c.chooseLineage(ctx, listed, live)
	if err != nil {
		return nil, nil, err
	}
	if lineage != "" {
		listed = slices.DeleteFunc(listed, func(l Listing) bool { return l.Lineage != lineage })
	}
	backups, problems, err := c.readAll(ctx, listed)
	return slices.DeleteFunc(backups, func(b *Backup) bool { return b.Kind != KindOrdinary }), problems, err
}
