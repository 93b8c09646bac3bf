package snapshot

import (
	"context"
	"slices"
)

// This file decides which of two clusters that saved alternately is the original, and which is the clone. The answer matters when
// one of them stops saving. A clone that stops is probably a finished test. An original that stops may be a production outage, so
// a restore must still offer its backups.

// candidates returns the lineages among which the user must choose for a restore. It includes the lineages that still receive
// backups. It also includes an inactive lineage if the newest lineage may come from a clone of its cluster.
func (c *Catalog) candidates(ctx context.Context, current []*lineageSummary) []*lineageSummary {
	newest := current[len(current)-1]
	competing := contenders(current)
	return slices.DeleteFunc(slices.Clone(current), func(l *lineageSummary) bool {
		return !slices.Contains(competing, l) && !c.mayBeOriginal(ctx, l, newest)
	})
}

// mayBeOriginal reports whether l may belong to the original cluster, while the active lineage belongs to a clone of that
// cluster. It returns false once l has been inactive for longer than originalGracePeriod.
func (c *Catalog) mayBeOriginal(ctx context.Context, l, active *lineageSummary) bool {
	isRecent := !l.isRetired() && active.last.Sub(l.last) <= originalGracePeriod
	return isRecent && l.tookTurns(active) && c.original(ctx, l, active) != active
}

// tookTurns reports whether the clusters of two lineages saved backups alternately.
//
// If the lineages have different cluster ids, the test is stricter: l must have received at least two backups since the
// other lineage started. The reason is that a restore on new hosts changes the cluster id. A single backup in l may then be
// just a late save from the old hosts.
func (l *lineageSummary) tookTurns(other *lineageSummary) bool {
	overlaps := l.isRival(other) && l.wroteDuring(other) && other.wroteDuring(l)
	return overlaps && (l.head.Cluster.ID == other.head.Cluster.ID || l.savedTwiceDuring(other))
}

// original returns which of two lineages belongs to the original cluster rather than to its clone. It returns nil if the store
// fails.
//
// The original is the cluster that still has the addresses from before the cloning. It normally writes the older lineage.
// However, if the clone saved a backup first, the clone continued the older lineage, and the original had to start the younger
// one. If the addresses do not identify the original, the result is the older lineage.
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
