package salvage

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"sort"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// An anchor links a revision to the raft entry that wrote it. Neither the db nor the log stores this link. It can be
// inferred because most puts have a unique key and value.
type anchor struct {
	revision int64
	index    uint64
}

// canPrecede reports whether enough raft entries lie between a and b to explain how the revision rose from a to b. Each
// entry adds at most one revision.
func (a anchor) canPrecede(b anchor) bool {
	return a.index <= b.index && b.revision-a.revision <= int64(b.index-a.index)
}

// dropFalseAnchors removes anchors from the end of c.anchors until the last remaining anchor can precede next.
//
// An [anchor] links a db record to the raft entry that wrote it, by matching the key and value. The link is false if the
// record is older than the raft log, and an entry in the log happens to put the same key and value again.
func (c *check) dropFalseAnchors(next anchor) {
	for len(c.anchors) > 0 && !c.anchors[len(c.anchors)-1].canPrecede(next) {
		c.anchors = c.anchors[:len(c.anchors)-1]
	}
}

// anchorsAround returns the last anchor at or before the given revision, and the first anchor after it. If there is no
// earlier anchor, before is zero. If there is no later anchor, after marks the end of the db.
func (c *check) anchorsAround(revision int64) (before, after anchor) {
	i := sort.Search(len(c.anchors), func(i int) bool { return c.anchors[i].revision > revision })
	after = anchor{c.revision, c.RaftIndex}
	if i < len(c.anchors) {
		after = c.anchors[i]
	}
	if i > 0 {
		before = c.anchors[i-1]
	}
	return before, after
}

// findInLog reports whether the raft log contains the put that wrote r. It adds an anchor if the entry is unambiguous.
// previousRevision is the revision of the key's previous record, or 0.
func (c *checker) findInLog(r dbfile.Record, previousRevision int64) bool {
	if c.history.expected[putDigest(r.Key, nil, r.Main)] {
		c.updated++
	}

	put, found := c.history.find(r)
	if !found {
		c.unlogged.add(min(c.logged+1, r.Main), r.Main)
		return false
	}
	c.logged = r.Main

	a := anchor{r.Main, put.index}
	last, _ := c.anchorsAround(noEnd)
	isOwnUpdate := put.expects > 0 && put.expects == previousRevision
	isOwnCreation := put.expects == 0 && previousRevision == 0
	switch {
	case put.index == 0, put.expects >= r.Main, put.expects == 0 && r.Version > 1:
	case isOwnUpdate, c.history.covers(a.index, c.RaftIndex):
		// The entry is known to have written r. Either its condition names the key's previous revision, or the log has no
		// gap after the entry. A gap could hide another entry with an identical put.
		c.dropFalseAnchors(a)
		c.anchors = append(c.anchors, a)
	case isOwnCreation && (last.index == 0 || last.canPrecede(a)):
		c.anchors = append(c.anchors, a)
	}

	return true
}

// fitsLog reports whether the db and the raft log come from the same cluster. They do if some of the db's records come
// from puts in the log. They also do if the log updates or deletes more of the db's records than chance could explain.
func (c *check) fitsLog() bool {
	const byChance = 2
	return len(c.anchors) > 0 || c.updated > byChance
}

// compareWithLog checks that the db contains exactly the writes of the raft entries up to its consistent index.
func (c *checker) compareWithLog(ctx context.Context) error {
	last, end := c.anchorsAround(noEnd)
	endsAtAnchor := last.revision == c.logged && !c.unlogged.has(last.revision+1)
	isAhead := len(c.anchors) > 1 && last.index > end.index && endsAtAnchor
	c.wrongIndex = isAhead || c.history.contradicts(c.applied())
	if c.wrongIndex {
		c.recordError("the db does not match entry %d of the raft log", c.RaftIndex)
	}
	if isAhead {
		return nil
	}

	c.dropFalseAnchors(end)
	if err := c.checkValues(ctx); err != nil || c.wrongIndex {
		return err
	}
	return c.checkEnd(ctx)
}

// mustBeLogged returns the range of raft entries that must contain the put that created the given revision. ok is false
// if the log lacks any entry of that range.
func (c *checker) mustBeLogged(revision int64) (among entries, ok bool) {
	before, after := c.anchorsAround(revision)
	if before.index == 0 && !c.history.bootstrapped || !c.history.covers(before.index, after.index) {
		return nil, false
	}
	return c.history.after(max(before.index, 1) - 1).upTo(after.index), true
}

// maxPatches is the maximum number of damaged db records whose original put is looked up in the raft log. If more records
// differ from the log, the db either comes from a different history or is mostly destroyed.
const maxPatches = 64

// checkValues finds the db records that differ from the corresponding put in the raft log, and creates patches that repair
// them from the log.
//
// Near a change of the raft term, the db may be right and the log wrong. If etcd restarts after losing the end of its log,
// it writes new entries at the lost indexes. etcd does not apply these entries, because the db has already passed their
// indexes.
func (c *checker) checkValues(ctx context.Context) error {
	// Avoid a second pass over the db if the log has every put that it must have.
	if !slices.ContainsFunc(c.unlogged, func(r Revisions) bool { _, must := c.mustBeLogged(r.Last); return must }) {
		return nil
	}

	searches := 0
	for r := range c.records(ctx, c.history) {
		among, must := c.mustBeLogged(r.Main)
		_, found := c.history.find(r.Record)
		isPut := r.Version > 0 && !c.history.partialPuts[string(r.Key)]
		if !must || found || !isPut {
			continue
		}

		// among should never be empty, but its bounds come from a damaged db.
		isAtRestart := len(among) > 0 && among[0].Term != among[len(among)-1].Term
		if isAtRestart && !c.file.isSnapshot && !mayBeDamaged(r.Record) {
			c.diverged = among.lastIndex()
			continue
		}

		c.recordError("revision %d differs from the raft log", r.Main)
		searches++
		if searches > maxPatches {
			among = nil
		}
		similar, err := similarPuts(ctx, among, r.Record)
		if err != nil {
			return err
		}

		if len(similar) != 1 {
			c.missing.add(r.Main, r.Main)
			continue
		}
		c.patches[string(r.RawKey)] = similar[0]
		delete(c.suspects, string(r.RawKey))
	}
	return nil
}

// A patch is the logged put request from which a damaged record is repaired.
type patch struct{ *etcdserverpb.PutRequest }

// similarPuts returns up to two logged puts that could be the original of the damaged record r.
func similarPuts(ctx context.Context, among entries, r dbfile.Record) (similar []patch, err error) {
	err = among.forEachRequest(ctx, func(_ entry, request *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(request) {
			sameSize := w.put != nil && len(w.put.Value) == len(r.Value)
			if !sameSize || len(similar) >= 2 {
				continue
			}
			if bytes.Equal(w.key, r.Key) || bytes.Equal(w.put.Value, r.Value) {
				similar = append(similar, patch{w.put})
			}
		}
	})
	return similar, err
}

func (p patch) apply(r dbfile.RawRecord) dbfile.RawRecord {
	r.Key = p.Key
	r.Value = p.Value
	r.Lease = p.Lease
	r.RawValue, _ = proto.Marshal(&mvccpb.KeyValue{ // marshaling bytes and numbers cannot fail
		Key: r.Key, Value: r.Value, Lease: r.Lease, CreateRevision: r.CreateRevision, ModRevision: r.Main, Version: r.Version,
	})
	return r
}

// patched iterates over the records, with the patches applied.
func (c *check) patched(ctx context.Context, h *history) iter.Seq[dbfile.RawRecord] {
	return func(yield func(dbfile.RawRecord) bool) {
		for r := range c.records(ctx, h) {
			if p, ok := c.patches[string(r.RawKey)]; ok {
				r.RawRecord = p.apply(r.RawRecord)
			}
			if !yield(r.RawRecord) {
				return
			}
		}
	}
}

// checkEnd checks that the db contains the writes of its last applied entries. If the last page of the tree is stale,
// the db looks valid but lacks the newest records.
func (c *checker) checkEnd(ctx context.Context) error {
	h := c.history

	// Find the point after which every successful write must have left a record.
	since, _ := c.anchorsAround(noEnd)

	// For a snapshot file, do not start from the last record that matches a raft entry. The snapshot may come from a
	// different history that happens to end with the same put.
	if c.file.isSnapshot {
		since = anchor{}
	}
	if since.revision < c.CompactRevision {
		since = anchor{c.CompactRevision, max(since.index, h.compactions.upTo(c.RaftIndex).lastIndex())}
	}
	since.index = max(since.index, c.diverged, h.ruleChanges.upTo(c.RaftIndex).lastIndex())

	// Check only the entries after the last gap in the raft log. A write before the gap may have no record in the db for a
	// good reason: one of the missing entries may have compacted it, or made etcd refuse it.
	applied := h.after(since.index).upTo(c.RaftIndex)
	afterGap := sort.Search(len(applied), func(i int) bool { return h.covers(applied[i].Index, applied.lastIndex()) })
	applied = applied[afterGap:]
	if since.revision == c.CompactRevision && since.revision > 0 && applied.lastIndex() < c.RaftIndex {
		return nil
	}

	orphaned := make(map[int64]bool)
	for _, id := range c.orphans {
		orphaned[id] = true
	}

	return applied.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		// An entry from a later term than the db's last applied entry was never applied to this db: etcd skipped it.
		if c.RaftTerm != 0 && e.Term > c.RaftTerm {
			return
		}
		if !orphaned[r.LeaseRevoke.GetID()] && !slices.ContainsFunc(writesOf(r), func(w write) bool { return c.lacks(w, since.revision) }) {
			return
		}

		if c.AuthEnabled || len(c.Alarms) > 0 {
			c.mayLackEnd = true
		} else if !c.missing.has(noEnd) {
			c.contradict(c.revision+1, noEnd,
				"the db ends at revision %d and lacks the write of raft entry %d, although that entry is marked as applied", c.revision, e.Index)
		}
	})
}

// lacks reports whether w should have succeeded, but left no record after the given revision.
func (c *checker) lacks(w write, since int64) bool {
	revision, exists := c.newest.get(w.key)
	mayBeInGap := len(c.missing) > 0 && !exists
	if revision > since || isPartial(w.put) || mayBeInGap {
		return false
	}

	if !exists {
		revision = 0
	}
	holds := w.expects == unconditional || w.expects == revision
	if w.put == nil {
		deletesKey := len(w.end) == 0 || w.deletes(string(w.key))
		return holds && exists && deletesKey
	}

	_, leased := c.leases[w.put.Lease]
	return holds && (w.put.Lease == 0 || leased)
}
