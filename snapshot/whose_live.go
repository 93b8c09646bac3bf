package snapshot

import (
	"context"
	"slices"
)

// This file has rules 1 and 2 of whose.go: the lineage of a live cluster, and the lineages of other clusters.

// findOwn returns the lineage that the cluster continues, or nil. An older one counts only if the newer ones are not of its past:
// otherwise the cluster has gone back.
func (w *ownerSearch) findOwn(ctx context.Context) *line {
	newest := lineNamed(w.all, continued(w.latest, w.status))
	if newest != nil && !w.differs(ctx, newest.head) {
		for _, l := range w.all {
			if l.isRival(newest) && w.hasRunSince(ctx, l.head) && !w.hasRunSince(ctx, newest.head) {
				return l
			}
		}
		return newest
	}
	for i, l := range slices.Backward(w.all) {
		replaces := func(newer *line) bool {
			isLossUndone := newer.trusted == nil && w.compare(ctx, l.head).shared > 0
			return w.hasID(newer) && !isLossUndone && !w.runsBeside(ctx, l, newer)
		}
		if w.fits(ctx, l) && !slices.ContainsFunc(w.all[i+1:], replaces) {
			return l
		}
	}
	return nil
}

// findOthers sets the rest of the ownership. A cluster without a lineage has the rivals of the last one at its place.
func (w *ownerSearch) findOthers(ctx context.Context) {
	home := w.own
	for _, l := range slices.Backward(w.all) {
		if home == nil && !w.isApart(l) {
			home = l
		}
	}
	w.IsNewcomer = home == nil && len(w.all) > 0
	var rivals []*line
	for _, l := range slices.Backward(w.all) {
		isTheirPast := w.isApart(l) && slices.ContainsFunc(rivals, func(r *line) bool { return !r.isApart(l) })
		switch {
		case l == w.own:
		case isTheirPast, l.isRetired() && w.isApart(l), w.IsNewcomer && w.cannotSucceed(ctx, l):
			w.addOther(l, true)
		case home != nil && w.isRivalOf(ctx, home, l):
			rivals = append(rivals, l)
			w.addOther(l, l.hasEnded(home))
			isShown := slices.Contains(home.head.origin().Rivals, l.name) && !home.isRetired()
			w.NeedsBackup = w.NeedsBackup || !isShown && !l.hasEnded(home)
		}
	}
	w.setHome(home)
}

func (w *ownerSearch) isRivalOf(ctx context.Context, home, l *line) bool {
	switch {
	case w.own != nil:
		return w.runsBeside(ctx, w.own, l)
	case l == home:
		return w.isTakenOver(ctx, l)
	}
	return w.isApart(l) && l.isRival(home)
}

// runsBeside reports whether another cluster has written a lineage, given that the live one continues own.
func (w *ownerSearch) runsBeside(ctx context.Context, own, other *line) bool {
	switch {
	case own == other, own.mayHaveLost(other), own.isEmptied(other), other.isEmptied(own):
		return false
	case own.isRival(other):
		return true
	case !other.wroteDuring(own):
		return false
	case w.isApart(other):
		return true
	case !other.last.After(own.last):
		return false
	case own.isUnrelated(other), w.hasRunSince(ctx, own.head):
		return true
	}
	return w.startedBefore(ctx, other) && (w.differs(ctx, other.head) || w.staysBehind(ctx, other.head))
}

// cannotSucceed reports whether a cluster at new addresses is known not to replace a lineage: the lineage is retired, the cluster
// is its clone, or was restored from its rival.
func (w *ownerSearch) cannotSucceed(ctx context.Context, l *line) bool {
	isClone := w.place().isCopyOf(l.head.place()) && w.hasLogOf(l.head)
	hasDataOf := func(of *line) bool {
		return w.status.Header.Revision >= of.head.Revision && w.compare(ctx, of.head).matches()
	}
	isOfRival := slices.ContainsFunc(w.all, func(r *line) bool { return r.isRival(l) && hasDataOf(r) && !hasDataOf(l) })
	return l.isRetired() || isClone || isOfRival
}

// isTakenOver reports whether a clone at the same addresses has written the newest backups of the cluster's lineage. The clone cannot
// know that: it sees only a restart. A cluster whose disk was rolled back also continues an older backup, but did not run meanwhile.
func (w *ownerSearch) isTakenOver(ctx context.Context, l *line) bool {
	if !w.hasID(l) || w.isRaisedAbove(l.head) {
		return false
	}
	common := w.lastShared(ctx, l, w.hasLogOf)
	switch {
	case common == nil:
		return false
	case w.differs(ctx, l.head): // a rollback that has caught up looks the same; only the user knows which history counts
		return true
	case l.head.RaftTerm == common.RaftTerm: // the writer was never restarted, so it is the original
		return false
	}
	ranMeanwhile := common.RaftTerm == w.status.RaftTerm || w.startedBefore(ctx, l)
	return ranMeanwhile && w.staysBehind(ctx, l.head)
}

// addLogsOfOthers lets a cluster that seems to have lost its data see that the cluster with those data still runs elsewhere.
func (w *ownerSearch) addLogsOfOthers(ctx context.Context) {
	if w.own == nil || w.own.trusted != nil {
		return
	}
	for _, l := range w.all {
		if w.isApart(l) && !l.wroteDuring(w.own) {
			_ = w.addLog(ctx, l) // its next backup shows the same
		}
	}
}
