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

	// The cluster does not continue the newest lineage. Look for an older lineage that it does continue. Skip a lineage if
	// the cluster has since moved on from it to a newer lineage.
	for i, l := range slices.Backward(w.all) {
		replaces := func(newer *lineageSummary) bool { return w.hasID(newer) && !w.hasBypassed(ctx, l, newer) }
		fits := w.hasID(l) && continues(l.head, w.status) && !w.compare(ctx, l.head).differs()
		if fits && !slices.ContainsFunc(w.all[i+1:], replaces) {
			return l
		}
	}

	return nil
}

// hasBypassed reports whether the live cluster continues the backups in l, and never had the data of the backups in newer.
// Each of the two is a lineage: a series of backups with one history. Both lineages have the same cluster id.
//
// A high raft term and index are no proof that the cluster continues l, because any new cluster reaches them eventually.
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

// findOthers determines which lineages belong to other clusters, and completes w.Ownership. A cluster counts as another
// cluster if it ran at the same time as this cluster's lineage. If this cluster continues no lineage, the lineage that it
// probably used last serves for that comparison.
func (w *ownerSearch) findOthers(ctx context.Context) {
	w.presumed = w.own
	if w.own == nil {
		w.presumed = w.findPresumed(ctx)
	} else if w.own.trusted == nil {
		// This cluster's lineage has no trusted backup, so the cluster seems to have lost its data. A second cluster may
		// still have that data, and may be writing a change log. Read the change logs to detect it. An error can be ignored,
		// because the second cluster's next backup will reveal it anyway.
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
		// The keys differ, so assume that a clone wrote the newest backups. The assumption is wrong if this cluster was
		// rolled back, and has since reached its old revision again. etcdha then sees two clusters instead of one, until the
		// old lineage has gone without backups for long enough to count as inactive.
		return true
	case l.head.RaftTerm == common.RaftTerm:
		// A clone would have started a new raft term. The newest backup still has the term of a backup from this cluster's
		// own history, so it does not come from a clone.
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

// isBumpedSince reports whether the cluster's revision is so far ahead of backup b that a restore must have raised it
// artificially (a revision bump).
func (w *ownerSearch) isBumpedSince(b *Backup) bool {
	return w.status.Header.Revision-b.Revision >= minBump
}

// maxSearched is the maximum number of backups that [ownerSearch.lastShared] reads from one lineage.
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
