package snapshot

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// This file has rule 3 of whose.go: whether a cluster that begins a lineage has replaced an earlier cluster.

// CheckName returns a [fail.ErrUsage] if the name of the catalog is taken: it has backups, and the cluster of m has neither written
// them nor replaced their cluster.
func (c *Catalog) CheckName(ctx context.Context, m *Member) error {
	w := &ownerSearch{Catalog: *c, member: m, status: m.Status}
	if err := w.decide(ctx); err != nil {
		return err
	}
	if len(w.all) == 0 || slices.ContainsFunc(w.all, func(l *line) bool { return w.succeeds(ctx, l) }) {
		return nil
	}
	b := w.all[len(w.all)-1].head
	return fail.Usagef("the cluster name %s is already in use in %s: backup %s belongs to another cluster (%s)", c.Cluster, c.Store,
		b.ID, b.Writer())
}

// describePredecessors records what a new lineage finds in the store. A log that cannot be read does not stop a backup.
func (w *ownerSearch) describePredecessors(ctx context.Context, o *Origin) {
	contenders, err := w.contenders(ctx, w.all)
	if err != nil {
		contenders = w.all
	}
	for _, l := range contenders {
		if w.isApart(l) {
			_ = w.addLog(ctx, l)
		}
		if w.isInPlaceOf(l) {
			o.Replaces = l.name
		}
		if !w.succeeds(ctx, l) {
			o.Unrelated = append(o.Unrelated, l.name)
		}
	}
	for _, l := range w.all {
		if l.last.After(o.Since) {
			if o.Ahead == nil {
				o.Ahead = make(map[string]time.Time)
			}
			o.Ahead[l.name] = l.last
		}
	}
}

// succeeds reports whether the cluster has replaced that of a lineage: it was restored from it, or created in its place.
func (w *ownerSearch) succeeds(ctx context.Context, l *line) bool {
	switch like := w.compare(ctx, l.head); {
	case l == w.own, w.isRaisedAbove(l.head), w.isRestoredFrom(ctx, l):
		return true
	case w.hasLogOf(l.head), w.place().isCopyOf(l.head.place()): // a copy of its disk
		return !w.differs(ctx, l.head)
	case w.isInPlaceOf(l):
		return true
	case len(l.head.origin().Marks) == 0:
		return w.member != nil && w.member.Name != "default" && hasMember(l.head, w.member.Name)
	default:
		return like.shared > like.foreign
	}
}

// isRestoredFrom reports whether the cluster was restored from a lineage without a bump. Each revision takes an entry of the raft log,
// so the revisions that the log cannot explain come from a snapshot.
func (w *ownerSearch) isRestoredFrom(ctx context.Context, l *line) bool {
	revision := w.status.Header.Revision
	inherited := revision - int64(w.status.RaftIndex)
	isCopyOfRestored := w.hasID(l) && l.head.Revision > int64(l.head.RaftIndex) // a clone inherits those revisions too
	if inherited <= 0 || isCopyOfRestored {
		return false
	}
	isReached := func(b *Backup) bool { return b.Revision <= revision }
	beginsAtHead := inherited <= l.head.Period().Last && isReached(l.head)
	like := w.compare(ctx, l.head)
	isCompared := like.ranges > 0 && like.ranges == len(l.head.origin().Marks)
	if beginsAtHead && isCompared && !like.differs() {
		return true
	}
	return w.lastShared(ctx, l, isReached) != nil
}

func hasMember(b *Backup, name string) bool {
	return b.Member.Name == name || slices.ContainsFunc(b.Members, func(m StoredMember) bool { return m.Name == name })
}
