package salvage

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A merge reads the records of one tree, and repairs them from other trees. A record has the same bytes in every db of
// a cluster, so the other trees can replace lost pages and outvote corrupted bytes.
type merge struct {
	*tree
	others []*tree

	// needsVote reports whether another tree has a record that is lost or different in this tree. If it is false, the
	// pages of the other trees are not read.
	needsVote bool
}

// newMerge returns a merge of t with all trees that have the same history.
func newMerge(t *tree, all []*tree) *merge {
	m := &merge{tree: t}
	for _, other := range all {
		if other != t && t.file.isRelated(other.file) {
			_, differs := t.digests.compare(other.digests)
			m.others = append(m.others, other)
			m.needsVote = m.needsVote || differs
		}
	}

	m.needsVote = m.needsVote || !slices.Equal(m.missing(), m.lost)
	return m
}

// confirms reports whether another db file also contains the record.
func (m *merge) confirms(r dbfile.Record) bool {
	return slices.ContainsFunc(m.others, func(other *tree) bool { return other.file != m.file && other.digests.has(r) })
}

// addsNothing reports whether checking m's tree together with the other trees would give the same result as checking it
// alone.
func (m *merge) addsNothing() bool {
	canConfirm := m.ownCheck.unverified > 0 && slices.ContainsFunc(m.others, func(other *tree) bool { return other.file != m.file })
	return !m.needsVote && !canConfirm && !m.lacksBeginning()
}

// unusableRevisions returns the revisions for which m must not take records from the other tree. At these revisions, the
// other tree's records may differ from the records that belong in m's own tree.
func (m *merge) unusableRevisions(other *tree) ranges {
	unusable := slices.Clone(other.ownCheck.missing)
	unusable.add(other.last+1, noEnd)
	if compacted := max(m.CompactRevision, other.CompactRevision); min(m.FinishedCompact, other.FinishedCompact) < compacted {
		unusable.add(1, compacted)
	}
	if other.RaftIndex > m.RaftIndex {
		unusable.add(m.last+1, noEnd)
	}
	return unusable
}

// missing returns the revisions that are lost in all trees.
func (m *merge) missing() ranges {
	missing := slices.Clone(m.lost)
	for _, other := range m.others {
		missing = missing.intersect(m.unusableRevisions(other))
	}
	return missing
}

// lacksBeginning reports whether the tree has lost its oldest records. Such a loss happens if the root page of a subtree
// is mistaken for the root of the whole tree. The loss shows when another tree has an older record, and no compaction can
// have removed that record from this tree.
func (m *merge) lacksBeginning() bool {
	return slices.ContainsFunc(m.others, func(other *tree) bool {
		isOlder := other.first != 0 && other.first < m.first && !m.lost.has(other.first)
		return isOlder && other.FinishedCompact >= m.CompactRevision && !other.ownCheck.missing.has(other.first)
	})
}

// A mergedRecord is the best copy of a record.
type mergedRecord struct {
	dbfile.RawRecord
	from      *tree
	confirmed bool // a checksum or a second file confirms the record
	disputed  bool // a different copy is equally credible
}

// records iterates over the records in order of revision. Each record is valid only until the next iteration.
func (m *merge) records(ctx context.Context, h *history) iter.Seq[mergedRecord] {
	if m.needsVote {
		return m.votedRecords(ctx, h)
	}

	return func(yield func(mergedRecord) bool) {
		for r, lost := range m.db.ReadableRecords(ctx) {
			if lost == nil && !yield(mergedRecord{RawRecord: r, from: m.tree, confirmed: m.file.hasDigest || m.confirms(r.Record)}) {
				return
			}
		}
	}
}

// votedRecords reads all trees side by side, in order of revision. For each record, it yields the version that wins the [vote].
func (m *merge) votedRecords(ctx context.Context, h *history) iter.Seq[mergedRecord] {
	return func(yield func(mergedRecord) bool) {
		var all, copies []*cursor
		for _, t := range append([]*tree{m.tree}, m.others...) {
			c := newCursor(ctx, t)
			defer c.stop()
			if t != m.tree {
				c.unusable = m.unusableRevisions(t)
			}
			all = append(all, c)
		}

		belongs := func(c *cursor) bool { return c.tree == m.tree || m.lost.has(c.Main) && !c.unusable.has(c.Main) }
		for {
			copies = atLowest(copies[:0], all)
			if len(copies) == 0 {
				return
			}
			if slices.ContainsFunc(copies, belongs) && !yield(vote(copies, h)) {
				return
			}

			for _, c := range copies {
				c.advance()
			}
		}
	}
}

// atLowest returns the cursors that are at the lowest revision. It collects them in its first argument, which must be empty.
func atLowest(lowest, all []*cursor) []*cursor {
	for _, c := range all {
		switch {
		case !c.valid:
		case len(lowest) == 0 || c.compare(lowest[0]) < 0:
			lowest = append(lowest[:0], c)
		case c.compare(lowest[0]) == 0:
			lowest = append(lowest, c)
		}
	}
	return lowest
}

// vote chooses among the copies of a record. Each file has one vote. A copy that a checksum protects outweighs all
// other votes. In a tie, a copy that looks damaged loses.
func vote(copies []*cursor, h *history) (best mergedRecord) {
	checksumVotes := len(copies)
	most := 0
	for _, c := range copies {
		if most > 0 && bytes.Equal(c.RawValue, best.RawValue) {
			continue
		}

		votes := 0
		if _, found := h.find(c.Record); found {
			votes += checksumVotes
		}
		for i, other := range copies {
			hasVoted := slices.ContainsFunc(copies[:i], func(before *cursor) bool {
				return before.tree.file == other.tree.file && bytes.Equal(before.RawValue, c.RawValue)
			})
			if hasVoted || !bytes.Equal(other.RawValue, c.RawValue) {
				continue
			}
			votes++
			if other.tree.file.hasDigest {
				votes += checksumVotes
			}
		}

		rank := cmp.Compare(votes, most)
		if rank == 0 {
			rank = compareDamage(c.Record, best.Record)
		}
		if rank > 0 {
			most = votes
			best = mergedRecord{RawRecord: c.RawRecord, from: c.tree, confirmed: votes > 1}
		} else if rank == 0 {
			best.disputed = true
		}
	}

	return best
}

// compareDamage returns 1 if only b looks damaged, -1 if only a looks damaged, and 0 otherwise.
//
// It also returns 0 if the two values begin with different bytes. Damage is recognized only in values that begin with a
// Kubernetes prefix. The value that looks intact may therefore be a damaged value that has lost this prefix.
func compareDamage(a, b dbfile.Record) int {
	beginsAlike := func(sound, damaged dbfile.Record) bool {
		return bytes.HasPrefix(sound.Value, damaged.Value[:len(protobufMagic)])
	}

	aDamaged := looksDamaged(a)
	bDamaged := looksDamaged(b)
	switch {
	case bDamaged && !aDamaged && beginsAlike(a, b):
		return 1
	case aDamaged && !bDamaged && beginsAlike(b, a):
		return -1
	}
	return 0
}

// A cursor iterates over the readable records of a tree.
type cursor struct {
	dbfile.RawRecord
	valid    bool // false after the last record
	tree     *tree
	unusable ranges
	next     func() (dbfile.RawRecord, error, bool)
	stop     func()
}

func newCursor(ctx context.Context, t *tree) *cursor {
	c := &cursor{tree: t}
	c.next, c.stop = iter.Pull2(t.db.ReadableRecords(ctx))
	c.advance()
	return c
}

func (c *cursor) advance() {
	for {
		var lost error
		c.RawRecord, lost, c.valid = c.next()
		if lost == nil {
			return
		}
	}
}

func (c *cursor) compare(other *cursor) int {
	return cmp.Or(cmp.Compare(c.Main, other.Main), cmp.Compare(c.Sub, other.Sub))
}
