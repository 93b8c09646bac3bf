package snapshot

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// This file decides whether a cluster that begins a lineage has replaced an earlier cluster.

// CheckName returns [fail.ErrUsage] if another cluster already uses the catalog's cluster name. The name is available if it has
// no backups. It is also available if the cluster of m wrote the backups, or has replaced the cluster that wrote them.
func (c *Catalog) CheckName(ctx context.Context, m *Member) error {
	w, err := c.searchByMember(ctx, m, nil)
	if err != nil {
		return err
	}

	// mayKeep reports whether the live cluster may go on using the name under which l was saved. It may if it has replaced
	// the cluster that wrote l, or is a new cluster at one of that cluster's addresses.
	mayKeep := func(l *lineageSummary) bool {
		isRebuilt := !w.hasID(l) && m.hasAddressOf(l.head.origin())
		return isRebuilt || w.isSuccessorOf(ctx, l)
	}
	if len(w.all) == 0 || slices.ContainsFunc(w.all, mayKeep) {
		return nil
	}

	b := w.all[len(w.all)-1].head
	return fail.Usagef("the cluster name %s is already in use in %s: backup %s belongs to another cluster (%s)", c.Cluster, c.Store,
		b.ID, b.Writer())
}

// hasAddressOf reports whether any client URL of the member's cluster also appears in o. A loopback URL counts only if o was
// recorded on the same host.
func (m *Member) hasAddressOf(o Origin) bool {
	host, _ := os.Hostname()

	var ours []string
	for _, urls := range m.clientURLs {
		ours = append(ours, urls...)
	}

	isOurs := func(url string) bool {
		return slices.Contains(ours, url) && (host == o.Host || !slices.ContainsFunc(etcdclient.Hosts(url), ipaddress.IsLoopback))
	}
	for _, urls := range o.ClientURLs {
		if slices.ContainsFunc(urls, isOurs) {
			return true
		}
	}
	return false
}

// describePredecessors records in o how a new lineage relates to the existing lineages. It ignores unreadable change
// logs, which must not prevent a backup.
func (w *ownerSearch) describePredecessors(ctx context.Context, o *Origin) {
	if w.presumed != nil {
		o.Replaces = w.presumed.name
	}

	current := contenders(w.current(w.all))
	_ = w.addLogs(ctx, current, nil)
	for _, l := range current {
		if !w.isSuccessorOf(ctx, l) {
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

// isSuccessorOf reports whether the live cluster has replaced the cluster that wrote l. A successor was restored from
// l, or recreated with the same cluster id.
func (w *ownerSearch) isSuccessorOf(ctx context.Context, l *lineageSummary) bool {
	switch comparison := w.compare(ctx, l.head); {
	case l == w.own, w.isBumpedSince(l.head), w.isRestoredFrom(ctx, l):
		return true
	case w.hasLogOf(l.head):
		// The live cluster's raft log can be a continuation of the old cluster's log, so it runs on a copy of the old disk.
		return !comparison.differs()
	case w.hasID(l):
		return true
	case len(l.head.origin().Marks) == 0: // the backup has no key samples to compare, so accept any restored cluster
		return w.status.Header.Revision > int64(w.status.RaftIndex)
	default:
		return comparison.shared > comparison.foreign
	}
}

// isRestoredFrom reports whether the cluster was restored from a backup in l, without a revision bump.
//
// Each new revision needs a raft entry, so a cluster that started empty never has a revision above its raft index. A restore
// keeps the snapshot's revision but starts a new raft log. A revision above the raft index therefore shows a restore. The key
// samples then show whether the snapshot came from l.
func (w *ownerSearch) isRestoredFrom(ctx context.Context, l *lineageSummary) bool {
	revision := w.status.Header.Revision
	inherited := revision - int64(w.status.RaftIndex)
	// A revision above the raft index does not always mean a restore from l. If the cluster that wrote l had itself been
	// restored, its revision was already above its raft index. A disk clone of that cluster inherits both numbers.
	isCopyOfRestored := w.hasID(l) && l.head.Revision > int64(l.head.RaftIndex)
	if inherited <= 0 || isCopyOfRestored {
		return false
	}

	isReached := func(b *Backup) bool { return b.Revision <= revision }
	beginsAtHead := inherited <= l.head.Period().Last && isReached(l.head)
	comparison := w.compare(ctx, l.head)
	isCompared := comparison.ranges > 0 && comparison.ranges == len(l.head.origin().Marks)
	if beginsAtHead && isCompared && !comparison.differs() {
		return true
	}

	return w.lastShared(ctx, l, isReached) != nil
}
