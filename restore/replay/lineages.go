package replay

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/snapshot"
)

// Lineages returns the history of each lineage of some backups, which are sorted by time. The one with the newest backup is the last.
func Lineages(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) (all []*History, _ error) {
	var names []string
	own := make(map[string][]*snapshot.Backup)
	for _, b := range backups {
		if name := b.Cluster.Lineage; b.Kind == snapshot.KindOrdinary {
			names = append(slices.DeleteFunc(names, func(other string) bool { return other == name }), name)
			own[name] = append(own[name], b)
		}
	}
	for _, name := range names {
		h, err := Of(ctx, catalog, own[name]...)
		if err != nil {
			return nil, err
		}
		all = append(all, h)
	}
	return all, nil
}

// Trusted reports whether the lineage has a backup that is not suspicious. Otherwise only a user chooses it.
func (h *History) Trusted() bool { return slices.ContainsFunc(h.backups, (*snapshot.Backup).Trusted) }

// Restorable returns the periods of which the backups and the log have every moment.
func (h *History) Restorable() []snapshot.Period {
	all := h.Periods()
	for _, b := range h.backups {
		all = append(all, b.Period())
	}
	return snapshot.Periods(all)
}
