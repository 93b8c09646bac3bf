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

// An anchor says which entry has written a revision. Neither a db nor a log says that, but most puts are unique.
type anchor struct {
	revision int64
	index    uint64
}

// canPrecede reports whether there are enough entries between two anchors. Each adds at most one revision.
func (a anchor) canPrecede(b anchor) bool {
	return a.index <= b.index && b.revision-a.revision <= int64(b.index-a.index)
}

// dropFalseAnchors removes the last anchors that do not fit a later one. Their records are older than the log, and were put again.
func (c *check) dropFalseAnchors(next anchor) {
	for len(c.anchors) > 0 && !c.anchors[len(c.anchors)-1].canPrecede(next) {
		c.anchors = c.anchors[:len(c.anchors)-1]
	}
}

// anchorsAround returns the last anchor up to a revision, which can be zero, and the next one.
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

// findInLog reports whether the log has the put of a record, and notes an anchor. before is the revision of the previous record of its key, or 0.
func (c *checker) findInLog(r dbfile.Record, before int64) bool {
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
	isOwnUpdate := put.expects > 0 && put.expects == before
	isOwnCreation := put.expects == 0 && r.Version == 1 && before == 0
	switch {
	case put.index == 0, put.expects >= r.Main, put.expects == 0 && r.Version > 1:
	case isOwnUpdate, c.history.covers(a.index, c.RaftIndex): // otherwise a lost entry can have repeated the put
		c.dropFalseAnchors(a)
		c.anchors = append(c.anchors, a)
	case isOwnCreation && (last.index == 0 || last.canPrecede(a)):
		c.anchors = append(c.anchors, a)
	}
	return true
}

// fitsLog reports whether the log has written records of the db, or changes more of them than two clusters have in common by chance.
func (c *check) fitsLog() bool {
	const byChance = 2
	return len(c.anchors) > 0 || c.updated > byChance
}

// compareWithLog checks that the db has what the entries up to its consistent index have written, and nothing else.
func (c *checker) compareWithLog(ctx context.Context) error {
	last, end := c.anchorsAround(noEnd)
	isAhead := len(c.anchors) > 1 && last.index > end.index && last.revision == c.logged && !c.unlogged.has(last.revision+1)
	if c.wrongIndex = isAhead || c.history.contradicts(c.applied()); c.wrongIndex {
		c.note("the db does not match entry %d of the raft log", c.RaftIndex)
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

// mustBeLogged returns the entries among which the put of a revision has to be, if the log has all of them.
func (c *checker) mustBeLogged(revision int64) (among entries, ok bool) {
	before, after := c.anchorsAround(revision)
	if before.index == 0 && !c.history.bootstrapped || !c.history.covers(before.index, after.index) {
		return nil, false
	}
	return c.history.after(max(before.index, 1) - 1).upTo(after.index), true
}

// maxPatches limits the searches in the log. A db with more differences is of another history, or has little left.
const maxPatches = 64

// checkValues patches the records that differ from their put in the log. Where the term changes, the db can be right instead: an etcd that
// starts without the end of its log uses those indexes again, and skips the new entries.
func (c *checker) checkValues(ctx context.Context) error {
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
		isAtRestart := len(among) > 0 && among[0].Term != among[len(among)-1].Term
		if isAtRestart && !c.file.isSnapshot && !mayBeDamaged(r.Record) {
			c.diverged = among.lastIndex()
			continue
		}
		c.note("revision %d differs from the raft log", r.Main)
		if searches++; searches > maxPatches {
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

// A patch is the put of a damaged record.
type patch struct{ *etcdserverpb.PutRequest }

// similarPuts returns the puts of which a record can be a damaged copy.
func similarPuts(ctx context.Context, among entries, r dbfile.Record) (similar []patch, err error) {
	err = among.forEachRequest(ctx, func(_ entry, request *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(request) {
			sameSize := w.put != nil && len(w.put.Value) == len(r.Value)
			if sameSize && len(similar) < 2 && (bytes.Equal(w.key, r.Key) || bytes.Equal(w.put.Value, r.Value)) {
				similar = append(similar, patch{w.put})
			}
		}
	})
	return similar, err
}

func (p patch) apply(r dbfile.RawRecord) dbfile.RawRecord {
	r.Key, r.Value, r.Lease = p.Key, p.Value, p.Lease
	r.RawValue, _ = proto.Marshal(&mvccpb.KeyValue{ // bytes and numbers cannot fail
		Key: r.Key, Value: r.Value, Lease: r.Lease, CreateRevision: r.CreateRevision, ModRevision: r.Main, Version: r.Version,
	})
	return r
}

// patched iterates over the records with their patches.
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

// checkEnd looks for an applied entry whose write the db lacks. An old page at the end of the tree leaves a valid db without the newest records.
func (c *checker) checkEnd(ctx context.Context) error {
	h := c.history
	since, _ := c.anchorsAround(noEnd)
	if c.file.isSnapshot { // another history can end with the same put
		since = anchor{}
	}
	if since.revision < c.CompactRevision {
		since = anchor{c.CompactRevision, max(since.index, h.compactions.upTo(c.RaftIndex).lastIndex())}
	}
	since.index = max(since.index, c.diverged, h.ruleChanges.upTo(c.RaftIndex).lastIndex())
	// Entries before a hole can have been compacted or refused because of one in it.
	applied := h.after(since.index).upTo(c.RaftIndex)
	applied = applied[sort.Search(len(applied), func(i int) bool { return h.covers(applied[i].Index, applied.lastIndex()) }):]
	if since.revision == c.CompactRevision && since.revision > 0 && applied.lastIndex() < c.RaftIndex {
		return nil
	}
	orphaned := make(map[int64]bool)
	for _, id := range c.orphans {
		orphaned[id] = true
	}
	return applied.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		if c.RaftTerm != 0 && e.Term > c.RaftTerm { // it was skipped
			return
		}
		if !orphaned[r.LeaseRevoke.GetID()] && !slices.ContainsFunc(writesOf(r), func(w write) bool { return c.lacks(w, since.revision) }) {
			return
		}
		if c.AuthEnabled || len(c.Alarms) > 0 {
			c.mayLackEnd = true
		} else if !c.missing.has(noEnd) {
			c.contradiction(c.revision+1, noEnd, "the db ends at revision %d and lacks the write of raft entry %d, although that entry "+
				"is marked as applied", c.revision, e.Index)
		}
	})
}

// lacks reports whether a write after a revision has left no record, although its condition was true.
func (c *checker) lacks(w write, since int64) bool {
	revision, exists := c.newest.get(w.key)
	if revision > since || isPartial(w.put) || len(c.missing) > 0 && !exists {
		return false
	}
	if !exists {
		revision = 0
	}
	holds := w.expects == unconditional || w.expects == revision
	if w.put == nil {
		return holds && exists && (len(w.end) == 0 || w.deletes(string(w.key)))
	}
	_, leased := c.leases[w.put.Lease]
	return holds && (w.put.Lease == 0 || leased)
}
