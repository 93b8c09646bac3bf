package source

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
)

// OtherName is a second name under which a store has backups that continue those of a cluster. Either a configuration has begun to
// apply to a cron line, or a copy of the cluster has its own name.
type OtherName struct {
	Name   string
	Newest *snapshot.Backup // trusted
	// HasMoved means that the name is the successor: it began after the last backup under the first name, with the same addresses. A
	// single backup counts only after a day.
	HasMoved bool
}

// FindOtherName returns a name that continues the history of b with newer backups, or nil. It prefers a successor. It needs one
// request for each name, and lists only the lineages with the cluster id of b. It logs an error of the store.
func FindOtherName(ctx context.Context, log *slog.Logger, catalog *snapshot.Catalog, b *snapshot.Backup) *OtherName {
	other, err := findOtherName(ctx, catalog, b)
	if err != nil { // credentials may be limited to one name
		log.Info("cannot look for this cluster's backups under other names", "error", err)
	}
	return other
}

// WarnOfOtherName logs that the command ignores a name. The flag that selects the name is appended to advice.
func WarnOfOtherName(log *slog.Logger, other *OtherName, advice string) {
	log.Warn("ignoring newer backups under the name "+other.Name+", which come from this cluster or a copy of it",
		"newest", other.Newest.ID, "hint", advice+" --cluster "+text.Quote(other.Name))
}

func findOtherName(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup) (first *OtherName, _ error) {
	lineages, listErr := catalog.LineagesElsewhere(ctx, b.Cluster.ID)
	for _, name := range slices.Sorted(maps.Keys(lineages)) {
		other := *catalog
		other.Cluster, other.Lineage = name, ""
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

// compareName returns nil if the lineages of a catalog do not continue b, or belong to a copy that has run beside its cluster.
func compareName(ctx context.Context, other *snapshot.Catalog, lineages []string, b *snapshot.Backup) (*OtherName, error) {
	heir, wroteBefore, err := findHeir(ctx, *other, lineages, b)
	if heir == nil || err != nil {
		return nil, err
	}
	isElsewhere := heir.HasOtherAddresses(b.Manifest)
	if wroteBefore && isElsewhere {
		return nil, nil
	}
	found, err := other.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true}) // the cluster may have been restored since
	if err != nil {
		return nil, err
	}
	goesOn := found.Backup.ID != heir.ID || found.Backup.Started.Sub(b.Started) > maxSkipped
	return &OtherName{other.Cluster, found.Backup, goesOn && !wroteBefore && !isElsewhere}, nil
}

// findHeir returns a newer backup that follows b, or nil. It reads the first candidate of each lineage. wroteBefore means that one
// of the lineages is older than b.
func findHeir(
	ctx context.Context, other snapshot.Catalog, lineages []string, b *snapshot.Backup,
) (heir *snapshot.Backup, wroteBefore bool, _ error) {
	for _, other.Lineage = range lineages {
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
		if next.Origin != nil && next.Origin.Since.Before(b.Started) { // its first backups were pruned
			wroteBefore = true
		}
		if heir == nil && next.Follows(b.Manifest) {
			heir = next
		}
	}
	return heir, wroteBefore, nil
}
