package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// This file compares the live cluster with one backup or lineage: by ids, addresses, raft log and content.

func (w *ownerSearch) place() place {
	p := place{cluster: fmt.Sprintf("%x", w.status.Header.ClusterId)}
	if w.member != nil {
		p.members = w.member.clientURLs
	}
	return p
}

func (w *ownerSearch) hasID(l *line) bool { return strings.HasPrefix(l.name, w.place().cluster+"-") }

func (w *ownerSearch) isApart(l *line) bool { return w.place().isApart(l.head.place()) }

// isInPlaceOf reports whether the cluster has an address of a lineage. Each host has its own loopback addresses.
func (w *ownerSearch) isInPlaceOf(l *line) bool {
	host, _ := os.Hostname()
	isElsewhere := slices.ContainsFunc(l.head.place().urls(), isLoopback) && l.head.origin().Host != host
	return !w.isApart(l) && !isElsewhere
}

func (w *ownerSearch) compare(ctx context.Context, b *Backup) likeness {
	if _, ok := w.compared[b.prefix]; !ok {
		w.compared[b.prefix] = w.member.compareMarks(ctx, b)
	}
	return w.compared[b.prefix]
}

// differs reports whether addresses or content show that the cluster has not written a backup.
func (w *ownerSearch) differs(ctx context.Context, b *Backup) bool {
	return w.place().isCopyOf(b.place()) || w.compare(ctx, b).differs()
}

func (w *ownerSearch) fits(ctx context.Context, l *line) bool {
	return w.hasID(l) && continues(l.head, w.status) && !w.differs(ctx, l.head)
}

// hasLogOf reports whether the raft log can have led from a backup to the cluster: each revision takes an entry. A restore begins a
// new log.
func (w *ownerSearch) hasLogOf(b *Backup) bool {
	isLater := b.Cluster.ID == w.place().cluster && continues(b, w.status)
	return isLater && int64(w.status.RaftIndex-b.RaftIndex) >= w.status.Header.Revision-b.Period().Last
}

// hasRunSince reports whether the cluster has run without a break since a backup. Each start takes an election, and so a new term.
func (w *ownerSearch) hasRunSince(ctx context.Context, b *Backup) bool {
	isSameTerm := b.RaftTerm == w.status.RaftTerm && w.hasLogOf(b)
	return isSameTerm && w.compare(ctx, b).shared > 0 && !w.differs(ctx, b)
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
