package source

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
)

// OtherName describes backups that continue a cluster's history, but are stored under a different cluster name. This happens
// if a cron job that takes backups switches to the cluster name from a configuration file. It also happens if a copy of the
// cluster saves under a name of its own.
type OtherName struct {
	Name   string
	Newest *snapshot.Backup // the newest trusted backup under Name

	// HasMoved means that Name has replaced the original name: its backups began after the last backup under the original
	// name, and the members have the same addresses. If Name has only one backup, that backup must be more than a day
	// newer than the last backup under the original name.
	HasMoved bool

	store Store // where a [LatestPolicy] has found Newest
}

// FindOtherName returns another cluster name whose newer backups continue the history of b, or nil. It prefers a name with
// HasMoved set. Errors of the store are only logged.
//
// The search costs one request for each name, and lists only the lineages that have the cluster ID of b.
func FindOtherName(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog, b *snapshot.Backup) *OtherName {
	other, err := findOtherName(ctx, catalog, b)

	// Only log the error. It is expected if the store's credentials give access to only one cluster name.
	if err != nil {
		log.Info("cannot look for this cluster's backups under other names", "error", err)
	}
	return other
}

// Flag returns the --cluster flag that selects the other name.
func (o *OtherName) Flag() string { return "--cluster " + text.Quote(o.Name) }

// WarnOfOtherName warns that the command ignores the backups under another name. The hint should contain [OtherName.Flag].
func WarnOfOtherName(log *slog.Logger, other *OtherName, hint advice.Hint) {
	log.Warn("ignoring newer backups under the name "+other.Name+", which come from this cluster or a copy of it",
		"newest", other.Newest.ID, "hint", hint)
}

func findOtherName(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup) (first *OtherName, _ error) {
	lineages, listErr := catalog.LineagesElsewhere(ctx, b.Cluster.ID)
	for _, name := range slices.Sorted(maps.Keys(lineages)) {
		other := *catalog
		other.Cluster = name
		other.Lineage = ""
		found, err := compareName(ctx, &other, lineages[name], b)
		if err != nil {
			return first, err
		}

		if found != nil && found.HasMoved {
			return found, nil
		}
		first = cmp.Or(first, found)
	}
	return first, listErr
}

// compareName checks whether the given lineages of another cluster name continue b. It returns nil if they do not, or if
// they belong to a copy that ran at the same time as b's cluster.
func compareName(ctx context.Context, other *snapshot.Catalog, lineages []string, b *snapshot.Backup) (*OtherName, error) {
	successor, wroteBefore, err := findSuccessor(ctx, *other, lineages, b)
	if successor == nil || err != nil {
		return nil, err
	}

	hasOtherAddresses := successor.HasOtherAddresses(b.Manifest)
	if wroteBefore && hasOtherAddresses {
		return nil, nil
	}

	// Find the newest backup under the other name. Search all lineages, because a later restore of the cluster would have
	// started a new lineage.
	found, err := other.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true})
	if err != nil {
		return nil, err
	}

	isEstablished := found.Backup.ID != successor.ID || found.Backup.Started.Sub(b.Started) > maxSuspiciousSpan
	hasMoved := isEstablished && !wroteBefore && !hasOtherAddresses
	return &OtherName{Name: other.Cluster, Newest: found.Backup, HasMoved: hasMoved}, nil
}

// findSuccessor returns a newer backup that continues the history of b, or nil. In each lineage, it reads only the first backup
// after b. wroteBefore reports whether any of the lineages started before b.
func findSuccessor(
	ctx context.Context, other snapshot.Catalog, lineages []string, b *snapshot.Backup,
) (successor *snapshot.Backup, wroteBefore bool, _ error) {
	for _, lineage := range lineages {
		other.Lineage = lineage
		listed, err := other.Index(ctx)
		if err != nil {
			return nil, false, err
		}

		i := slices.IndexFunc(listed, func(l snapshot.Listing) bool { return l.ID > b.ID })
		wroteBefore = wroteBefore || len(listed) > 0 && i != 0
		if i < 0 {
			continue
		}

		next, err := other.Read(ctx, listed[i])
		if err != nil {
			return nil, false, err
		}

		// The lineage may have started before b even if its oldest remaining backup is newer, because its first backups may
		// have been pruned.
		if next.Origin != nil && next.Origin.Since.Before(b.Started) {
			wroteBefore = true
		}
		if successor == nil && next.Follows(b.Manifest) {
			successor = next
		}
	}
	return successor, wroteBefore, nil
}
