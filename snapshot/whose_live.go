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
func (w *ownerSearch) findOwn(ctx context.Context) *line {
	newest := lineNamed(w.all, continued(w.latest, w.status))
	if newest != nil && !w.compare(ctx, newest.head).differs() {
		for _, l := range w.all {
			if l.isRival(newest) && w.hasRunSince(ctx, l.head) && !w.hasRunSince(ctx, newest.head) {
				return l
			}
		}
		return newest
	}
	for i, l := range slices.Backward(w.all) {
		replaces := func(newer *line) bool { return w.hasID(newer) && !w.hasBypassed(ctx, l, newer) }
		fits := w.hasID(l) && continues(l.head, w.status) && !w.compare(ctx, l.head).differs()
		if fits && !slices.ContainsFunc(w.all[i+1:], replaces) {
			return l
		}
	}
	return nil
}

// hasBypassed reports whether the cluster has come from a lineage without passing through a newer one with the same id. Counters alone
// do not show that, because each new cluster outgrows them some day.
func (w *ownerSearch) hasBypassed(ctx context.Context, l, newer *line) bool {
	isProven := w.hasLogOf(l.head) && (l.isRival(newer) || w.compare(ctx, l.head).matches())
	isBetween := func(b *Backup) bool { return b.Started.After(l.head.Started) && w.hasLogOf(b) }
	return isProven && (w.hasRunSince(ctx, l.head) || w.lastShared(ctx, newer, isBetween) == nil)
}

// findHome returns the lineage that the cluster has most likely left: the newest with its data, or else with its id, or nil.
func (w *ownerSearch) findHome(ctx context.Context) *line {
	for _, l := range slices.Backward(contenders(w.current(w.all))) {
		if w.hasDataOf(ctx, l) {
			return l
		}
	}
	for _, l := range slices.Backward(dropUnlessAll(w.all, (*line).isRetired)) {
		if w.hasID(l) {
			return l
		}
	}
	return nil
}

func (w *ownerSearch) hasDataOf(ctx context.Context, l *line) bool {
	return w.status.Header.Revision >= l.head.Revision && w.compare(ctx, l.head).matches()
}

// findOthers sets the rest of the ownership. A cluster without a lineage has the rivals of its home.
func (w *ownerSearch) findOthers(ctx context.Context) {
	w.home = w.own
	if w.own == nil {
		w.home = w.findHome(ctx)
	} else if w.own.trusted == nil { // it seems to have lost its data, but the cluster with those data may still run
		_ = w.addLogs(ctx, w.all, w.own) // the next backup of that cluster shows the same
	}
	if w.home == nil {
		w.IsNewcomer = len(w.all) > 0
		return
	}
	w.addOthers(func(l *line) bool {
		switch {
		case w.own != nil:
			return l.ranBeside(w.own)
		case l == w.home:
			return w.isTakenOver(ctx, l)
		}
		mayBeHome := w.hasID(l) && !l.isRetired() && !w.hasDataOf(ctx, w.home)
		return l.isRival(w.home) && !mayBeHome
	})
	w.NeedsBackup = slices.ContainsFunc(w.Others, func(other OtherCluster) bool {
		isShown := slices.Contains(w.home.head.origin().Rivals, other.Newest.Cluster.Lineage) && !w.home.isRetired()
		return !isShown && !other.Ended
	})
}

// isTakenOver reports whether a clone has written the newest backups of the cluster's lineage. The clone cannot know that: it sees only
// a restart. A cluster whose disk was rolled back also continues an older backup, but did not run meanwhile.
func (w *ownerSearch) isTakenOver(ctx context.Context, l *line) bool {
	if !w.hasID(l) || w.isRaisedAbove(l.head) {
		return false
	}
	common := w.lastShared(ctx, l, w.hasLogOf)
	switch {
	case common == nil:
		return false
	case w.compare(ctx, l.head).differs(): // a rollback that has caught up looks the same, until the lineage falls silent
		return true
	case l.head.RaftTerm == common.RaftTerm: // the writer was never restarted, so it is the original
		return false
	}
	ranMeanwhile := common.RaftTerm == w.status.RaftTerm || w.startedBefore(ctx, l)
	return ranMeanwhile && w.staysBehind(ctx, l.head)
}

func (w *ownerSearch) clusterID() string { return fmt.Sprintf("%x", w.status.Header.ClusterId) }

func (w *ownerSearch) hasID(l *line) bool { return strings.HasPrefix(l.name, w.clusterID()+"-") }

func (w *ownerSearch) compare(ctx context.Context, b *Backup) likeness {
	if _, ok := w.compared[b.prefix]; !ok {
		w.compared[b.prefix] = w.member.compareMarks(ctx, b)
	}
	return w.compared[b.prefix]
}

// hasLogOf reports whether the raft log can have led from a backup to the cluster: each revision takes an entry. A restore begins a
// new log.
func (w *ownerSearch) hasLogOf(b *Backup) bool {
	isLater := b.Cluster.ID == w.clusterID() && continues(b, w.status)
	return isLater && int64(w.status.RaftIndex-b.RaftIndex) >= w.status.Header.Revision-b.Period().Last
}

// hasRunSince reports whether the cluster has run without a break since a backup. Each start takes an election, and so a new term.
func (w *ownerSearch) hasRunSince(ctx context.Context, b *Backup) bool {
	isSameTerm := b.RaftTerm == w.status.RaftTerm && w.hasLogOf(b)
	return isSameTerm && w.compare(ctx, b).matches()
}

// isRaisedAbove reports whether the revision of the cluster was bumped since a backup.
func (w *ownerSearch) isRaisedAbove(b *Backup) bool {
	return w.status.Header.Revision-b.Revision >= raised
}

// maxSearched limits the backups of a lineage that lastShared reads.
const maxSearched = 16

// lastShared returns the newest backup of a lineage that is a candidate, and whose content is in the cluster's history, or nil.
func (w *ownerSearch) lastShared(ctx context.Context, l *line, isCandidate func(*Backup) bool) *Backup {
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

// startedBefore reports whether the process of the member is older than the newest backup of a lineage.
func (w *ownerSearch) startedBefore(ctx context.Context, l *line) bool {
	if w.member == nil || w.member.client == nil {
		return false
	}
	ctx, cancel := w.member.short(ctx)
	defer cancel()
	started, ok := w.member.config.StartTime(ctx, w.member.Endpoint)
	return ok && !l.isMisdated && l.head.Started.Sub(started) > startMargin
}

// staysBehind reports whether the member is still behind a backup after it has caught up with its leader. Its earlier status can be
// older than the backup, and a member that is cut off misses elections.
func (w *ownerSearch) staysBehind(ctx context.Context, b *Backup) bool {
	current := *w.member // other stores use the member meanwhile
	return current.checkCurrent(ctx, 0) == "" && !continues(b, current.Status)
}
