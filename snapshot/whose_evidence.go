package snapshot

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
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
	return w.place().isCopyOf(b.place()) || w.compare(ctx, b).foreign > 0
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
