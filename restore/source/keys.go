package source

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/snapshot"
)

// maxKeyManifests is the number of manifests that [WithKeys] reads at most. Held backups are read even beyond this limit.
const maxKeyManifests = 20

// WithKeys returns the newest trusted backup before b whose host files may contain the cluster's keys, or nil. It searches
// the lineage of b, and the lineage that b's lineage replaced.
//
// Use the result only for a hint. Do not restore its files automatically, because the CAs may have been rotated since.
func WithKeys(ctx context.Context, c *snapshot.Catalog, b *snapshot.Backup) *snapshot.Backup {
	// Ignore the error. The result is used only for a hint, which is then left out.
	listed, _ := c.Index(ctx)
	listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool {
		isRelated := l.Lineage == b.Cluster.Lineage || b.Origin != nil && l.Lineage == b.Origin.Replaces
		return !isRelated || l.ID >= b.ID || !l.HasFiles()
	})
	slices.SortFunc(listed, func(x, y snapshot.Listing) int { return strings.Compare(y.ID, x.ID) })

	for i, l := range listed {
		if i >= maxKeyManifests && !l.IsHeld() {
			continue
		}
		older, err := c.Read(ctx, l)
		if err != nil || !older.Trusted() || !older.Files.AreComplete() {
			continue
		}
		if keys := clusterkeys.Set(older.Files.Keys); keys == "" || keys.Lacks() == "" {
			return older
		}
	}
	return nil
}
