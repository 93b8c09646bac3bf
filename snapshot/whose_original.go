package snapshot

import (
	"context"
	"slices"
)

// This file decides which of two clusters that have written in turn is the original. If the copy falls silent, a test has ended. If
// the original does, production may be down.

// candidates returns the lineages among which a restore has to ask: the contenders, and their silent originals.
func (c *Catalog) candidates(ctx context.Context, current []*line) []*line {
	newest, competing := current[len(current)-1], contenders(current)
	return slices.DeleteFunc(slices.Clone(current), func(l *line) bool {
		return !slices.Contains(competing, l) && !c.isAwaited(ctx, l, newest)
	})
}

// isAwaited reports whether l may be the original of a lineage that goes on, and has been silent for at most maxDoubt.
func (c *Catalog) isAwaited(ctx context.Context, l, beside *line) bool {
	isRecent := !l.isRetired() && beside.last.Sub(l.last) <= maxDoubt
	return isRecent && l.tookTurns(beside) && c.original(ctx, l, beside) != beside
}

// tookTurns reports whether two clusters were seen to write in turn. After a restore on other hosts, which gives other ids, a single
// late backup of the old ones does not count.
func (l *line) tookTurns(other *line) bool {
	overlaps := l.isRival(other) && l.wroteDuring(other) && other.wroteDuring(l)
	return overlaps && (l.head.Cluster.ID == other.head.Cluster.ID || l.savedTwiceDuring(other))
}

// original returns the lineage that has the addresses from before the split, or else the elder. The younger one has them if the copy
// saved first, and so took over the lineage of the original. It returns nil if the store fails.
func (c *Catalog) original(ctx context.Context, elder, younger *line) *line {
	if younger.since.Before(elder.since) {
		elder, younger = younger, elder
	}
	isAtYounger := func(b *Backup) bool { return b.comparePlace(younger.head.Manifest) == samePlace }
	if !younger.hasLeft(elder) || isAtYounger(elder.head) {
		return elder
	}
	before := slices.DeleteFunc(slices.Clone(elder.listed), func(l Listing) bool { return l.began().After(younger.since) })
	backups, isComplete := c.readMoves(ctx, before)
	switch {
	case slices.ContainsFunc(backups, isAtYounger):
		return younger
	case isComplete:
		return elder
	}
	return nil
}

// hasLeft reports whether the cluster of l has written into the other lineage before it began its own.
func (l *line) hasLeft(other *line) bool {
	return l.head.origin().Replaces == other.name && l.head.Cluster.ID == other.head.Cluster.ID
}
