package source

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/snapshot"
)

// HighestRevision returns the highest revision of all backups of the cluster, whatever their lineage.
func (s *Source) HighestRevision(ctx context.Context) (int64, error) {
	all := *s.Catalog
	all.Lineage = ""
	listed, err := all.Index(ctx)
	if err != nil {
		return 0, fmt.Errorf("find the highest revision of the cluster: %w", err)
	}
	return snapshot.HighestRevision(listed), nil
}

// LastRevision returns where a backup ends, with the changes that are applied to it.
func (s *Source) LastRevision() int64 { return max(s.Backup.Period().Last, s.LogRevision()) }
