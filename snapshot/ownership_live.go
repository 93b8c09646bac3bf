package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file compares a live cluster with the lineages in a store: by ids, raft log and content.

// findOwn returns the lineage that the cluster continues, or nil.
func (w *ownerSearch) findOwn(ctx context.Context) *lineageSummary {
	newest := findLineage(w.all, continuedLineage(w.latest, w.status))
	if newest != nil && !w.compare(ctx, newest.head).differs() {
		for _, l := range w.all {
			if l.isRival(newest) && w.hasRunSince(ctx, l.head) && !w.hasRunSince(ctx, newest.head) {
				return l
			}
		}
		return newest
	}

	// The newest lineage does not match, so look for an older lineage that the cluster has not left.
	for i, l := range slices.Backward(w.all) {
		replaces := func(newer *lineageSummary) bool { return w.hasID(newer) && !w.hasBypassed(ctx, l, newer) }
		fits := w.hasID(l) && continues(l.head, w.status) && !w.compare(ctx, l.head).differs()
		if fits && !slices.ContainsFunc(w.all[i+1:], replaces) {
			return l
		}
	}

	return nil
}

// hasBypassed reports whether the live cluster descends directly from lineage l, although a newer lineage has the same cluster
// id. It is not enough that the cluster has a higher raft term and index than l, because any new cluster gets there eventually.
func (w *ownerSearch) hasBypassed(ctx context.Context, l, newer *lineageSummary) bool {
	isProven := w.hasLogOf(l.head) && (l.isRival(newer) || w.compare(ctx, l.head).matches())
	isBetween := func(b *Backup) bool { return b.Started.After(l.head.Started) && w.hasLogOf(b) }
	return isProven && (w.hasRunSince(ctx, l.head) || w.lastShared(ctx, newer, isBetween) == nil)
}

// findPresumed returns the lineage that the cluster most likely used last. It picks the newest lineage whose data matches the
// cluster's data. Failing that, it picks the newest lineage with the same cluster id, or returns nil.
func (w *ownerSearch) findPresumed(ctx context.Context) *lineageSummary {
	for _, l := range slices.Backward(contenders(w.current(w.all))) {
		if w.hasDataOf(ctx, l) {
			return l
		}
	}

	for _, l := range slices.Backward(dropUnlessAll(w.all, (*lineageSummary).isRetired)) {
		if w.hasID(l) {
			return l
		}
	}

	return nil
}

func (w *ownerSearch) hasDataOf(ctx context.Context, l *lineageSummary) bool {
	return w.status.Header.Revision >= l.head.Revision && w.compare(ctx, l.head).matches()
}

// findOthers finds the lineages of other clusters and completes w.Ownership. If this cluster continues no lineage, findOthers
// starts from the lineage that the cluster probably used last, and takes the clusters that ran at the same time as that
// lineage.
func (w *ownerSearch) findOthers(ctx context.Context) {
	w.presumed = w.own
	if w.own == nil {
		w.presumed = w.findPresumed(ctx)
	} else if w.own.trusted == nil {
		// This cluster seems to have lost its data, but another cluster with that data may still be writing a change log. Read the
		// change logs to detect such a cluster. Ignore errors, because that cluster's next backup will reveal it too.
		_ = w.addLogs(ctx, w.all, w.own)
	}

	if w.presumed == nil {
		w.IsNewcomer = len(w.all) > 0
		return
	}

	w.addOthers(func(l *lineageSummary) bool {
		switch {
		case w.own != nil:
			return l.ranBeside(w.own)
		case l == w.presumed:
			return w.isTakenOver(ctx, l)
		}
		mayBeOwn := w.hasID(l) && !l.isRetired() && !w.hasDataOf(ctx, w.presumed)
		return l.isRival(w.presumed) && !mayBeOwn
	})

	w.NeedsBackup = slices.ContainsFunc(w.Others, func(other OtherCluster) bool {
		isShown := slices.Contains(w.presumed.head.origin().Rivals, other.Newest.Cluster.Lineage) && !w.presumed.isRetired()
		return !isShown && !other.Ended
	})
}

// isTakenOver reports whether a clone of this cluster has written the newest backups in this cluster's lineage. Only the
// original cluster can detect such a takeover, because the clone cannot tell being cloned from being restarted.
//
// After a takeover, this cluster is behind the newest backups of its lineage. However, it would also be behind them if its
// disks had been rolled back. isTakenOver tells the two cases apart by checking whether this cluster was running separately
// while those backups were taken.
func (w *ownerSearch) isTakenOver(ctx context.Context, l *lineageSummary) bool {
	if !w.hasID(l) || w.isBumpedSince(l.head) {
		return false
	}

	common := w.lastShared(ctx, l, w.hasLogOf)
	switch {
	case common == nil:
		return false
	case w.compare(ctx, l.head).differs():
		// This case also matches a cluster that was rolled back and has since reached the old revision again. Such a cluster is
		// mistaken for a second cluster until the old lineage counts as inactive.
		return true
	case l.head.RaftTerm == common.RaftTerm: // a clone starts a new raft term, so no clone has written these backups
		return false
	}

	ranMeanwhile := common.RaftTerm == w.status.RaftTerm || w.startedBefore(ctx, l)
	return ranMeanwhile && w.staysBehind(ctx, l.head)
}

func (w *ownerSearch) clusterID() string { return fmt.Sprintf("%x", w.status.Header.ClusterId) }

func (w *ownerSearch) hasID(l *lineageSummary) bool {
	return strings.HasPrefix(l.name, w.clusterID()+"-")
}

// compare compares the live member's keys with the [Marks] of b. It caches the result.
func (w *ownerSearch) compare(ctx context.Context, b *Backup) markComparison {
	if _, ok := w.compared[b.prefix]; !ok {
		w.compared[b.prefix] = w.member.compareMarks(ctx, b)
	}
	return w.compared[b.prefix]
}

// hasLogOf reports whether the cluster's raft log can be a continuation of the log at backup b.
//
// Each revision needs at least one raft entry, so the raft index must have grown at least as much as the revision. This rules out
// a restored cluster, which keeps its revision but starts a new raft log.
func (w *ownerSearch) hasLogOf(b *Backup) bool {
	isLater := b.Cluster.ID == w.clusterID() && continues(b, w.status)
	return isLater && int64(w.status.RaftIndex-b.RaftIndex) >= w.status.Header.Revision-b.Period().Last
}

// hasRunSince reports whether the cluster has run without a restart since backup b. Every restart causes an election,
// which increases the raft term.
func (w *ownerSearch) hasRunSince(ctx context.Context, b *Backup) bool {
	isSameTerm := b.RaftTerm == w.status.RaftTerm && w.hasLogOf(b)
	return isSameTerm && w.compare(ctx, b).matches()
}

// isBumpedSince reports whether the revision of the cluster was bumped since a backup.
func (w *ownerSearch) isBumpedSince(b *Backup) bool {
	return w.status.Header.Revision-b.Revision >= minBump
}

// maxSearched limits the backups of a lineage that lastShared reads.
const maxSearched = 16

// lastShared returns the newest backup in l that satisfies isCandidate and matches the live cluster's history, or nil.
func (w *ownerSearch) lastShared(ctx context.Context, l *lineageSummary, isCandidate func(*Backup) bool) *Backup {
	if w.member == nil || len(l.head.origin().Marks) == 0 {
		return nil
	}

	listed := slices.DeleteFunc(slices.Clone(w.listed), func(b Listing) bool { return b.Lineage != l.name })
	slices.SortFunc(listed, func(a, b Listing) int { return cmp.Compare(b.ID, a.ID) })
	backups, _, _ := w.readManifests(ctx, listed[:min(len(listed), maxSearched)]) // an unreadable backup proves nothing

	for _, b := range slices.Backward(backups) {
		if isCandidate(b) && w.compare(ctx, b).matches() {
			return b
		}
	}
	return nil
}

// startMargin covers the rounding of the start time of a process, and the difference between synchronized clocks.
const startMargin = 5 * time.Second

// startedBefore reports whether the member's process started before the newest backup in l.
func (w *ownerSearch) startedBefore(ctx context.Context, l *lineageSummary) bool {
	if w.member == nil || w.member.client == nil {
		return false
	}

	ctx, cancel := w.member.withTimeout(ctx)
	defer cancel()
	started, ok := w.member.config.StartTime(ctx, w.member.Endpoint)
	return ok && !l.isMisdated && l.head.Started.Sub(started) > startMargin
}

// staysBehind reports whether the member is still behind backup b after catching up with its leader. The member's cached status
// cannot answer this. It may have been read before the backup was taken, or the member may have missed elections during a
// network partition.
func (w *ownerSearch) staysBehind(ctx context.Context, b *Backup) bool {
	current := *w.member // copy the member, because the goroutines of other stores share it
	return current.checkCurrent(ctx, 0) == "" && !continues(b, current.Status)
}
