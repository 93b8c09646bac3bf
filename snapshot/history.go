package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// A Period is a span of a cluster's history in which every moment can be restored.
type Period struct {
	Lineage string    `json:"lineage"`
	Since   time.Time `json:"since"`
	Until   time.Time `json:"until"`
	First   int64     `json:"firstRevision"`
	Last    int64     `json:"lastRevision"`
	Backups int       `json:"backups"` // the number of backups that cover the period
}

// Period returns the span of history in the backup, which starts at the last compaction. If the time of the compaction
// is unknown, Since is the backup's start time.
func (m *Manifest) Period() Period {
	first := max(m.CompactRevision, 1) // the first revision of a cluster is 1
	since := m.HistorySince
	if since.IsZero() || since.After(m.Started) {
		since = m.Started
	}
	return Period{m.Cluster.Lineage, since, m.Started, first, max(first, m.Revision), 1}
}

// Periods merges periods that belong to the same lineage and have overlapping or adjacent revisions. The result is sorted
// oldest first.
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
		last.Last = max(last.Last, p.Last)
		last.Backups += p.Backups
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

// ResolveRevision finds the backup whose history contains the given revision. If several backups do, it returns the oldest,
// because that backup's users, alarms and leases are closest to their state at the revision. See [Catalog.Resolve] for
// getLiveStatus.
func (c *Catalog) ResolveRevision(ctx context.Context, revision int64,
	getLiveStatus func(context.Context) *pb.StatusResponse,
) (*Backup, error) {
	listed, err := c.listLine(ctx, getLiveStatus)
	if err != nil {
		return nil, err
	}
	backups, err := c.readAround(ctx, listed, revision)
	if err != nil {
		return nil, err
	}

	var before, after *Backup // the nearest backups on either side of the revision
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
		return nil, fail.WithHint(err, "%s", listBackupsHint)
	}

	hint := advice.Hintf("the nearest available revisions: %s", strings.Join(nearest, ", "))
	if before != nil && after == nil {
		hint = advice.Join(". ", liveHistoryHint, hint)
	}
	return nil, fail.WithHint(err, "%s", hint)
}

// neighbors is how many backups on either side of a revision readAround reads first. A snapshot can be later than the revision in
// its id, so the ids show only roughly where the revision is.
const neighbors = 4

// readAround returns ordinary backups, oldest first, that include the oldest one whose history contains the revision. If there is
// no such backup near the revision, it returns all.
func (c *Catalog) readAround(ctx context.Context, listed []Listing, revision int64) ([]*Backup, error) {
	listed = slices.SortedStableFunc(slices.Values(listed), func(a, b Listing) int { return cmp.Compare(a.revision(), b.revision()) })
	at, _ := slices.BinarySearchFunc(listed, revision, func(l Listing, revision int64) int { return cmp.Compare(l.revision(), revision) })

	near, _, err := c.readManifests(ctx, listed[max(0, at-neighbors):min(at+neighbors, len(listed))])
	if err != nil {
		return nil, err
	}
	near = onlyOrdinary(near)

	contains := func(b *Backup) bool { return b.Period().First <= revision && revision <= b.Period().Last }
	if slices.ContainsFunc(near, contains) && (at <= neighbors || near[0].Period().Last < revision) {
		return near, nil
	}

	all, _, err := c.readAll(ctx, listed)
	return onlyOrdinary(all), err
}

// listBackupsHint is the hint for a backup that cannot be found.
var listBackupsHint = advice.Hintf("check the cluster name, and list the backups: %s", advice.Command("etcdha snapshot list"))

// liveHistoryHint is the hint for a requested time or revision that is later than the newest backup.
var liveHistoryHint = advice.Hintf("a running Kubernetes cluster keeps 5 minutes of history, and a new backup includes it. "+
	"Leave the cluster running. Run %s with the same --store and --cluster, then repeat this command",
	advice.Command("etcdha snapshot save"))

// ResolveTime finds the first backup that started at or after the given time. If that backup's history does not include the
// time, no other backup's history does: earlier backups end too early, and later backups reach no further into the past. See
// [Catalog.Resolve] for getLiveStatus.
func (c *Catalog) ResolveTime(ctx context.Context, at time.Time, getLiveStatus func(context.Context) *pb.StatusResponse) (*Backup, error) {
	listed, err := c.listLine(ctx, getLiveStatus)
	if err != nil {
		return nil, err
	}
	listed = slices.DeleteFunc(listed, c.overtaken(listed))

	var first *Backup
	_, err = c.readInGroups(ctx, listedSince(listed, at), func(group []*Backup) (bool, error) {
		if later := startedSince(onlyOrdinary(group), at); len(later) > 0 {
			first = later[0]
		}
		return first != nil, nil
	})
	if first != nil || err != nil {
		return first, err
	}

	backups, _, err := c.readAll(ctx, listed)
	if err != nil {
		return nil, err
	}
	backups = onlyOrdinary(backups)

	err = fail.Usagef("no backup of cluster %s in %s was taken after %s", c.Cluster, c.Store, at.UTC().Format(time.RFC3339))
	if len(backups) == 0 {
		return nil, fail.WithHint(err, "%s", listBackupsHint)
	}
	newest := backups[len(backups)-1]
	return nil, fail.WithHint(err, "%s. If the cluster no longer has that history, use the newest backup: %s", liveHistoryHint, newest.ID)
}

// ResolveSince returns the fewest backups that contain all available history since the given time, oldest first. The history
// may have gaps. The result is empty if no backup was taken since that time.
//
// ResolveSince also returns the unreadable backups of that period. See [Catalog.Resolve] for getLiveStatus.
func (c *Catalog) ResolveSince(ctx context.Context, since time.Time,
	getLiveStatus func(context.Context) *pb.StatusResponse,
) ([]*Backup, []Problem, error) {
	listed, err := c.listLine(ctx, getLiveStatus)
	if err != nil {
		return nil, nil, err
	}
	listed = slices.DeleteFunc(listed, c.overtaken(listed))

	backups, problems, err := c.readAll(ctx, listedSince(listed, since))
	return minimalCover(startedSince(onlyOrdinary(backups), since)), problems, err
}

// listedSince returns the backups whose ids allow that they started at or after t, oldest first.
func listedSince(listed []Listing, t time.Time) []Listing {
	later := slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool {
		began, ok := l.Began()
		return ok && began.Before(t.Truncate(time.Second))
	})
	slices.SortStableFunc(later, func(a, b Listing) int { return a.began().Compare(b.began()) })
	return later
}

func startedSince(backups []*Backup, t time.Time) []*Backup {
	return slices.DeleteFunc(backups, func(b *Backup) bool { return b.Started.Before(t) })
}

func onlyOrdinary(backups []*Backup) []*Backup {
	return slices.DeleteFunc(backups, func(b *Backup) bool { return b.Kind != KindOrdinary })
}

// minimalCover returns the fewest backups that together contain all the changes in the given backups. The input must be
// sorted by time. Each backup covers a range of revisions (see [Manifest.Period]): it has the state at the start of the
// range, and every change after that.
func minimalCover(all []*Backup) (chosen []*Backup) {
	known := int64(0) // the highest revision that the backups chosen so far contain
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

// Line returns the ordinary backups of one lineage, oldest first, and a Problem for each unreadable backup. It chooses
// the lineage as [Catalog.Resolve] does.
func (c *Catalog) Line(ctx context.Context, getLiveStatus func(context.Context) *pb.StatusResponse) ([]*Backup, []Problem, error) {
	listed, err := c.listLine(ctx, getLiveStatus)
	if err != nil {
		return nil, nil, err
	}

	backups, problems, err := c.readAll(ctx, listed)
	return onlyOrdinary(backups), problems, err
}

// listLine lists the backups of the lineage that [Catalog.Resolve] chooses.
func (c *Catalog) listLine(ctx context.Context, getLiveStatus func(context.Context) *pb.StatusResponse) ([]Listing, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, err
	}

	lineage, err := c.chooseLineage(ctx, listed, getLiveStatus)
	if lineage != "" {
		listed = slices.DeleteFunc(listed, func(l Listing) bool { return l.Lineage != lineage })
	}
	return listed, err
}
