package replay

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/snapshot"
)

// Lineages groups the ordinary backups by lineage, and returns the history of each lineage. backups must be sorted by
// time. The lineage with the newest backup comes last.
func Lineages(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) (all []*History, _ error) {
	var names []string
	byLineage := make(map[string][]*snapshot.Backup)
	for _, b := range backups {
		if b.Kind != snapshot.KindOrdinary {
			continue
		}

		// Move the lineage to the end of the list.
		name := b.Cluster.Lineage
		names = slices.DeleteFunc(names, func(other string) bool { return other == name })
		names = append(names, name)
		byLineage[name] = append(byLineage[name], b)
	}

	for _, name := range names {
		h, err := Of(ctx, catalog, byLineage[name]...)
		if err != nil {
			return nil, err
		}
		all = append(all, h)
	}
	return all, nil
}

// Trusted reports whether the lineage has a trusted backup. A lineage without a trusted backup is used only if the user
// selects it.
func (h *History) Trusted() bool { return slices.ContainsFunc(h.backups, (*snapshot.Backup).Trusted) }

// Restorable returns the periods in which every moment can be restored, from the backups or the change log.
func (h *History) Restorable() []snapshot.Period {
	all := h.Periods()
	for _, b := range h.backups {
		all = append(all, b.Period())
	}
	return snapshot.Periods(all)
}
