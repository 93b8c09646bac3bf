package source

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/snapshot"
)

// HighestRevision returns the highest revision of the cluster's backups, across all lineages and stores. It returns 0 for a
// source that was not chosen from stores.
func (s *Source) HighestRevision(ctx context.Context) (highest int64, _ error) {
	if s.Choice == nil {
		return 0, nil
	}

	replies := callAll(ctx, s.Choice.stores, func(ctx context.Context, store Store) ([]snapshot.Listing, error) {
		all := *store.Catalog
		all.Lineage = ""
		return all.Index(ctx)
	})

	for _, r := range replies {
		// Fail instead of skipping this store. The user has had no warning that the store would be left out.
		if r.err != nil {
			return 0, fmt.Errorf("cannot determine the cluster's highest revision: %w", r.err)
		}
		highest = max(highest, snapshot.HighestRevision(r.value))
	}
	return highest, nil
}

// LastRevision returns the last revision of the backup, including any changes that are replayed onto it.
func (s *Source) LastRevision() int64 { return max(s.Backup.Period().Last, s.LogRevision()) }

// Continued returns the same backup together with all later changes. It uses the store whose change log reaches furthest.
func (c *Choice) Continued(ctx context.Context) (*Choice, error) {
	stores := *c.stores
	return stores.Choose(ctx, Query{Ref: Now, Unattended: true, base: c.Backup.ID})
}

// Fork returns the newest backup of all stores if that backup is not in the lineage of c.History. Otherwise it returns nil.
func (c *Choice) Fork() *snapshot.Backup {
	if c.History == nil {
		return nil
	}
	if n := len(c.Later); n > 0 && c.Later[n-1].Cluster.Lineage != c.History.Lineage() {
		return c.Later[n-1]
	}
	return c.History.Fork()
}
