package source

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

// maxSkipped is the time in which an operator notices a real loss of data. A cluster that runs on for longer is probably wanted.
const maxSkipped = 24 * time.Hour

// Outlived returns the newest suspicious backup that the choice skips, if such backups span more than a day. Otherwise it returns nil.
func (c *Choice) Outlived() *snapshot.Backup {
	skipped := slices.DeleteFunc(append(slices.Clone(c.Later), c.Fork()), func(b *snapshot.Backup) bool {
		if b == nil || b.Trusted() {
			return true
		}
		isReplayed := c.Moment != nil && b.Cluster.Lineage == c.Backup.Cluster.Lineage && b.Revision <= c.Revision
		return isReplayed
	})
	if len(skipped) == 0 {
		return nil
	}
	newest := skipped[len(skipped)-1]
	if newest.Started.Sub(suspiciousSince(skipped[0], c.Backup)) <= maxSkipped {
		return nil
	}
	return newest
}

// suspiciousSince returns when the first backup after a trusted one was taken, which may have been pruned. oldest is the first that
// is left. If that does not show the time, it returns the earliest possible one.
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

// OtherLineage returns the newest trusted backup of the other lineages in the store, or nil if none can be read.
func (c *Choice) OtherLineage(ctx context.Context) *snapshot.Backup {
	all := *c.Catalog
	all.Lineage = ""
	isOwn := func(l snapshot.Listing) bool { return l.Lineage == c.Backup.Cluster.Lineage }
	found, _ := all.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true, Skip: isOwn})
	return found.Backup
}

// Alternatives are the backups that a person may want although the choice has a later date.
type Alternatives struct {
	Higher string             // id of a backup of the same lineage with a higher revision, from a clock that fell back; may be ""
	Moved  []*snapshot.Backup // see [snapshot.Catalog.BeforeMoves]
}

// Alternatives returns none if the store fails: the restore does not depend on them.
func (c *Choice) Alternatives(ctx context.Context) (found Alternatives) {
	all := *c.Catalog
	all.Lineage = ""
	listed, _ := all.Index(ctx)
	highest := c.Revision
	for _, l := range listed {
		began, _ := l.Began()
		isEarlier := l.Lineage == c.Backup.Cluster.Lineage && began.Before(c.Backup.Started.Truncate(time.Second))
		if revision := snapshot.HighestRevision([]snapshot.Listing{l}); isEarlier && revision > c.Revision && revision >= highest {
			found.Higher, highest = l.ID, revision
		}
	}
	found.Moved = all.BeforeMoves(ctx, listed, c.Backup)
	return found
}
