package salvage

import (
	"cmp"
	"context"
	"slices"
)

// A base is an exact state of the cluster, with the entries that follow it.
type base struct {
	check    *check // nil for the empty db of a new cluster
	revision int64  // later records are dropped
	index    uint64 // of the last entry that is in the state
	detached bool   // the index is not known
	entries  entries
}

// newBase returns the newest exact state in the records of a check, or nil. If records are missing after the compaction, that is an earlier
// revision, and the log writes them again.
func newBase(c *check, h *history) *base {
	b := &base{check: c, revision: c.revision, index: c.RaftIndex, detached: c.wrongIndex}
	if len(c.missing) > 0 {
		b.revision, b.detached = min(b.revision, c.missing[0].First-1), true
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

// rewind goes back to the last anchor, if the entries after it have the same effect as the first time.
func (b *base) rewind(h *history) {
	c := b.check
	a, _ := c.anchorsAround(b.revision)
	hasState := a.index != 0 && a.index >= h.diverged && a.revision >= c.CompactRevision && !c.wrongIndex
	sameRules := h.ruleChanges.upTo(c.RaftIndex).lastIndex() <= a.index
	if hasState && sameRules && h.covers(a.index, min(c.RaftIndex, h.last.Index)) && h.covers(a.index, a.index+uint64(b.revision-a.revision)) {
		b.revision, b.index, b.detached = a.revision, a.index, false
	}
}

// end returns the index of the last entry in the result.
func (b *base) end() uint64 { return b.index + uint64(len(b.entries)) }

// reaches reports whether the result has the entries up to an index.
func (b *base) reaches(index uint64) bool { return b != nil && !b.detached && b.end() >= index }

// isIntact reports whether the base needs no repair.
func (b *base) isIntact() bool {
	c := b.check
	return c == nil || c.tree.err() == nil && c.err == nil && len(c.donors) == 0 && b.index == c.RaftIndex
}

// isBetter reports whether a base gives more than another one, which may be nil.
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

// choose tries each tree as the base, the sound ones first, and then the empty db. It also finds the tree with the most to offer for a partial result.
func (p *Plan) choose(ctx context.Context) error {
	p.base, p.fullest = nil, nil
	all, h := p.trees(), p.history
	isSound := func(t *tree) bool { return t.err() == nil }
	sound := slices.DeleteFunc(slices.Clone(all), func(t *tree) bool { return !isSound(t) })
	for _, t := range append(sound, slices.DeleteFunc(slices.Clone(all), isSound)...) {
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

// sharesIndexes reports whether the log continues a snapshot. After a restore, a cluster has the same records, and begins its indexes again.
func (p *Plan) sharesIndexes(b *base) bool {
	isListed := func(m *Member) bool { return m.Member == 0 || b.check.members.listed[m.Member].ID != 0 }
	return len(b.check.anchors)+len(b.entries) > 0 && slices.ContainsFunc(p.Members, isListed)
}

// distrustLog notes from where the log can be applied, if a member has run without a part of it.
func (p *Plan) distrustLog() {
	h := p.history
	for _, t := range p.trees() {
		if c := t.alone; p.isOwn(t.file) {
			h.diverged = max(h.diverged, c.diverged)
			h.bootstrapped = h.bootstrapped && c.diverged == 0 && (c.newestPut == 0 || c.logged > 0)
		}
	}
}

// belongs reports whether a tree is known to be of this cluster: by the ids in its directory, or by its records.
func (p *Plan) belongs(c *check) bool {
	if p.isOwn(c.file) {
		return true
	}
	if c.file.isSnapshot && c.err != nil {
		return false
	}
	return c.fitsLog() || slices.ContainsFunc(c.others, func(t *tree) bool { return p.isOwn(t.file) })
}

func (p *Plan) isOwn(f *dbFile) bool {
	return slices.ContainsFunc(p.Members, func(m *Member) bool {
		return (m.Cluster != 0 || m == p.Members[0]) && slices.Contains(m.dbs, f)
	})
}

// isFuller prefers a tree that has its settings, then that of a member, then the newer compaction, and then more records.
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
