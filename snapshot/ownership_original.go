package snapshot

import (
	"context"
	"slices"
)

// This file decides which of two clusters that saved alternately is the original, and which is the clone. If the clone
// stops saving, a test has ended. If the original stops saving, production may be down.

// candidates returns the lineages among which the user must choose for a restore. These are the competing lineages,
// plus inactive lineages that may belong to the original of a cloned cluster.
func (c *Catalog) candidates(ctx context.Context, current []*lineageSummary) []*lineageSummary {
	newest := current[len(current)-1]
	competing := contenders(current)
	return slices.DeleteFunc(slices.Clone(current), func(l *lineageSummary) bool {
		return !slices.Contains(competing, l) && !c.mayBeOriginal(ctx, l, newest)
	})
}

// mayBeOriginal reports whether l may belong to the original cluster, and the active lineage to its clone. It returns
// false once l has been inactive for longer than originalGracePeriod.
func (c *Catalog) mayBeOriginal(ctx context.Context, l, active *lineageSummary) bool {
	isRecent := !l.isRetired() && active.last.Sub(l.last) <= originalGracePeriod
	return isRecent && l.tookTurns(active) && c.original(ctx, l, active) != active
}

// tookTurns reports whether the clusters of two lineages saved alternately. If the cluster ids differ, as after a
// restore on new hosts, a single late backup from the old hosts is not enough.
func (l *lineageSummary) tookTurns(other *lineageSummary) bool {
	overlaps := l.isRival(other) && l.wroteDuring(other) && other.wroteDuring(l)
	return overlaps && (l.head.Cluster.ID == other.head.Cluster.ID || l.savedTwiceDuring(other))
}

// original returns which of two lineages belongs to the original cluster, or nil if the store fails. It picks the
// lineage that has kept the addresses from before the split, or else the older lineage. The younger lineage has these
// addresses if the clone saved first and so took over the original's lineage.
func (c *Catalog) original(ctx context.Context, older, younger *lineageSummary) *lineageSummary {
	if younger.since.Before(older.since) {
		older, younger = younger, older
	}

	isAtYounger := func(b *Backup) bool { return b.comparePlace(younger.head.Manifest) == samePlace }
	if !younger.hasLeft(older) || isAtYounger(older.head) {
		return older
	}

	before := slices.DeleteFunc(slices.Clone(older.listed), func(l Listing) bool { return l.began().After(younger.since) })
	backups, isComplete := c.readMoves(ctx, before)
	switch {
	case slices.ContainsFunc(backups, isAtYounger):
		return younger
	case isComplete:
		return older
	}
	return nil
}

// hasLeft reports whether the cluster that writes l previously wrote the other lineage.
func (l *lineageSummary) hasLeft(other *lineageSummary) bool {
	return l.head.origin().Replaces == other.name && l.head.Cluster.ID == other.head.Cluster.ID
}
