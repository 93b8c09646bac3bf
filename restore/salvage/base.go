package salvage

import (
	"cmp"
	"context"
	"slices"
)

// A base is the starting point of a salvage: an exact state of the cluster, and the raft entries to apply to that state.
type base struct {
	check    *check // nil for the empty db of a new cluster
	revision int64  // the state's revision; later records of the db are dropped
	index    uint64 // raft index of the last entry that the state includes
	detached bool   // the state's raft index is unknown, so no entries can be applied
	entries  entries
}

// newBase returns the newest exact state of a checked db, or nil if the db has no such state. If records after the last
// compaction are missing, the state ends before the first missing record, and the raft log re-creates the rest.
func newBase(c *check, h *history) *base {
	b := &base{check: c, revision: c.revision, index: c.RaftIndex, detached: c.wrongIndex}
	if len(c.missing) > 0 {
		b.revision = min(b.revision, c.missing[0].First-1)
		b.detached = true
	}
	if b.revision < max(c.CompactRevision, 1) || !c.hasSettings() {
		return nil
	}

	if b.detached || c.mayLackEnd {
		b.rewind(h)
	}
	if !b.detached && b.index >= h.diverged {
		b.entries = h.following(b.index)
	}
	return b
}

// rewind moves the base (the state from which the replay starts) back to an earlier revision. It picks the last revision for
// which the raft entry that wrote it is known; see [anchor]. The entries after that entry will then be applied again.
//
// rewind does nothing unless these entries are sure to have the same effect as when etcd first applied them.
func (b *base) rewind(h *history) {
	c := b.check
	a, _ := c.anchorsAround(b.revision)
	isAnchored := a.index != 0 && a.index >= h.diverged
	hasState := isAnchored && a.revision >= c.CompactRevision && !c.wrongIndex
	sameRules := h.ruleChanges.upTo(c.RaftIndex).lastIndex() <= a.index
	if !hasState || !sameRules {
		return
	}

	if h.covers(a.index, min(c.RaftIndex, h.last.Index)) && h.covers(a.index, a.index+uint64(b.revision-a.revision)) {
		b.revision = a.revision
		b.index = a.index
		b.detached = false
	}
}

// end returns the raft index that the base reaches once its entries are applied.
func (b *base) end() uint64 { return b.index + uint64(len(b.entries)) }

// reaches reports whether the base and its entries cover the raft log up to index. b may be nil.
func (b *base) reaches(index uint64) bool { return b != nil && !b.detached && b.end() >= index }

// isIntact reports whether the base needs no repair.
func (b *base) isIntact() bool {
	c := b.check
	if c == nil {
		return true
	}

	isUndamaged := c.tree.err() == nil && c.err == nil
	return isUndamaged && len(c.donors) == 0 && b.index == c.RaftIndex
}

// isBetter reports whether b recovers more data than other. In a tie, an intact base wins. Either base may be nil.
func (b *base) isBetter(other *base) bool {
	switch {
	case b == nil || other == nil:
		return b != nil
	case b.detached || other.detached:
		return b.revision+int64(len(b.entries)) > other.revision+int64(len(other.entries))
	case b.end() != other.end():
		return b.end() > other.end()
	}
	return b.isIntact() && !other.isIntact()
}

// chooseBase sets p.base to the best base. It tries the intact trees, then the damaged trees, and finally an empty db. It
// also sets p.fullest to the tree that a partial result would be built from.
func (p *Plan) chooseBase(ctx context.Context) error {
	p.base = nil
	p.fullest = nil
	all := p.trees()
	h := p.history

	var intact, damaged []*tree
	for _, t := range all {
		if t.err() == nil {
			intact = append(intact, t)
		} else {
			damaged = append(damaged, t)
		}
	}

	for _, t := range slices.Concat(intact, damaged) {
		// A check may read all dbs, so skip a tree that cannot give a better base.
		if p.base.reaches(max(h.last.Index, t.RaftIndex)) && p.base.isIntact() {
			continue
		}

		c, err := t.checkWith(ctx, all, h)
		if err != nil {
			return err
		}
		if !p.belongs(c) {
			continue
		}

		if p.fullest == nil || c.isFuller(p.fullest) {
			p.fullest = c
		}
		if b := newBase(c, h); b.isBetter(p.base) && (!t.file.isSnapshot || p.sharesIndexes(b)) {
			p.base = b
		}
	}

	if empty := (&base{revision: 1, entries: h.following(0)}); h.bootstrapped && empty.isBetter(p.base) {
		p.base = empty
	}
	return nil
}

// sharesIndexes reports whether the raft log continues from the snapshot that b is based on. Matching records do not
// prove this: a restored cluster keeps its records, but restarts its raft indexes.
func (p *Plan) sharesIndexes(b *base) bool {
	isListed := func(m *Member) bool { return m.Member == 0 || b.check.members.listed[m.Member].ID != 0 }
	return len(b.check.anchors)+len(b.entries) > 0 && slices.ContainsFunc(p.Members, isListed)
}

// markDivergence sets p.history.diverged, the raft index up to which the log may differ from the entries that a db has
// applied. The log cannot be trusted up to that index. Such a difference arises if a member was started after it had lost
// part of its log.
func (p *Plan) markDivergence() {
	h := p.history
	for _, t := range p.trees() {
		if c := t.ownCheck; p.isOwn(t.file) {
			h.diverged = max(h.diverged, c.diverged)
			isEmptyOrLogged := c.newestPut == 0 || c.logged > 0
			h.bootstrapped = h.bootstrapped && c.diverged == 0 && isEmptyOrLogged
		}
	}
}

// belongs reports whether the db that c has checked is known to belong to this cluster. The evidence is either the ids in
// the db's data directory, or the db's records.
func (p *Plan) belongs(c *check) bool {
	if p.isOwn(c.file) {
		return true
	}
	if c.file.isSnapshot && c.err != nil {
		return false
	}
	return c.fitsLog() || slices.ContainsFunc(c.others, func(t *tree) bool { return p.isOwn(t.file) })
}

// isOwn reports whether f is in the data directory of one of the cluster's members. If a directory's cluster id is unknown,
// the directory counts as a member's only if its raft log is the newest among all the given directories.
func (p *Plan) isOwn(f *dbFile) bool {
	return slices.ContainsFunc(p.Members, func(m *Member) bool {
		return (m.Cluster != 0 || m == p.Members[0]) && slices.Contains(m.dbs, f)
	})
}

// isFuller reports whether c is a better source for a partial result than other. In order of priority, it prefers
// readable settings (such as users and roles), a member's db over a snapshot, a newer compaction, and more records.
func (c *check) isFuller(other *check) bool {
	if c.hasSettings() != other.hasSettings() {
		return c.hasSettings()
	}
	if c.file.isSnapshot != other.file.isSnapshot {
		return other.file.isSnapshot
	}
	return cmp.Or(cmp.Compare(c.CompactRevision, other.CompactRevision), cmp.Compare(c.count, other.count)) > 0
}

// files returns all dbs, in the order in which they are tried.
func (p *Plan) files() (all []*dbFile) {
	for _, m := range p.Members {
		if !m.forked {
			all = append(all, m.dbs...)
		}
	}
	return append(all, p.snapshots...)
}

func (p *Plan) trees() (all []*tree) {
	for _, f := range p.files() {
		all = append(all, f.trees...)
	}
	return all
}
