package source

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

// maxSuspiciousSpan is the time within which an operator is expected to notice that a cluster has lost data. If the
// cluster's backups keep showing a loss of data for longer than this, the data was probably removed on purpose.
const maxSuspiciousSpan = 24 * time.Hour

// Outlived returns the newest suspicious backup that the choice skips, if the skipped suspicious backups span more than a
// day. Otherwise it returns nil.
func (c *Choice) Outlived() *snapshot.Backup {
	var skipped []*snapshot.Backup
	for _, b := range append(slices.Clone(c.Later), c.Fork()) {
		if b == nil || b.Trusted() {
			continue
		}
		isReplayed := c.Moment != nil && b.Cluster.Lineage == c.Backup.Cluster.Lineage && b.Revision <= c.Revision
		if !isReplayed {
			skipped = append(skipped, b)
		}
	}
	if len(skipped) == 0 {
		return nil
	}

	newest := skipped[len(skipped)-1]
	if newest.Started.Sub(suspiciousSince(skipped[0], c.Backup)) <= maxSuspiciousSpan {
		return nil
	}
	return newest
}

// suspiciousSince returns the time of the first suspicious backup after the trusted backup. That first backup may have
// been pruned, so the time is derived from the oldest suspicious backup that remains. If the time is unknown, the result
// is the time at which the trusted backup started.
func suspiciousSince(oldest, trusted *snapshot.Backup) time.Time {
	switch o := oldest.Origin; {
	case o == nil:
	case o.Since.After(trusted.Started):
		return o.Since
	case o.Previous.Equal(trusted.Started):
		return oldest.Started
	}
	return trusted.Started
}

// newerEmergency returns the cluster's emergency backup with the highest revision, if the choice does not reach that
// revision. Otherwise it returns nil.
func (c *Choice) newerEmergency() (newest *snapshot.Backup) {
	for _, b := range c.Later {
		isOurs := b.Cluster.Lineage == c.Backup.Cluster.Lineage || b.Follows(c.Backup.Manifest)
		if b.Kind != snapshot.KindEmergency || !isOurs || b.Period().Last <= c.Revision {
			continue
		}
		if newest == nil || b.Revision >= newest.Revision {
			newest = b
		}
	}
	return newest
}

// OtherLineage returns the newest trusted backup of the other lineages in the store, or nil if none can be read.
func (c *Choice) OtherLineage(ctx context.Context) *snapshot.Backup {
	all := *c.Catalog
	all.Lineage = ""

	isChosenLineage := func(l snapshot.Listing) bool { return l.Lineage == c.Backup.Cluster.Lineage }
	found, _ := all.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true, Skip: isChosenLineage})
	return found.Backup
}

// BeforeMoves returns the last backups from before the members' addresses changed; see [snapshot.Catalog.BeforeMoves]. It
// ignores errors of the store, because the restore does not depend on the result.
func (c *Choice) BeforeMoves(ctx context.Context) []*snapshot.Backup {
	all := *c.Catalog
	all.Lineage = ""
	listed, _ := all.Index(ctx)
	return all.BeforeMoves(ctx, listed, c.Backup)
}
