package salvage

import (
	"cmp"
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// history is the cluster's raft log, merged from the logs of its members.
type history struct {
	entries
	last         Position // the end of the newest member log, even if the entry itself is lost
	commit       uint64
	diverged     uint64 // index up to which the log may differ from what a member applied, or 0
	bootstrapped bool   // the log goes back to the bootstrap of an empty cluster

	puts        map[uint64]loggedPut // all logged puts, keyed by putDigest
	expected    map[uint64]bool      // digests of the (key, revision) pairs that conditional writes expect
	partialPuts map[string]bool      // keys that were put with IgnoreValue or IgnoreLease, so records may not match the log
	leases      map[int64]leaseSpan
	compactions entries
	ruleChanges entries // entries that change users, roles or alarms
	empty       entries // entries without a request, such as membership changes
}

type loggedPut struct {
	index   uint64 // raft index of the put, or 0 if several entries contain the same put
	expects int64  // the put's condition; see [write]
}

// leaseSpan holds the raft indexes at which a lease was last granted and then revoked. An index is 0 if the log has no
// such entry.
type leaseSpan struct {
	granted, revoked uint64
	ttl              int64 // in seconds
}

func (l leaseSpan) endedBefore(index uint64) bool { return l.revoked != 0 && l.revoked <= index }

// compareLogs compares the logs of two members. overlap is true if the logs have an entry in common. fork is true if
// their entries conflict in a way that is impossible within one cluster.
func compareLogs(a, b *log) (overlap, fork bool) {
	for _, e := range a.entries {
		others := b.entries.after(e.Index - 1)
		if len(others) == 0 || others[0].Index != e.Index {
			continue
		}

		other := others[0]
		if e.Term == other.Term && e.sum == other.sum {
			overlap = true
			continue
		}

		// Two entries with the same index and term must have the same data. Term 1 is an exception, because each member
		// writes those entries itself when it bootstraps.
		dataConflicts := e.Term == other.Term && e.Term > 1
		commitsConflict := e.Term != other.Term && e.committed && other.committed
		if dataConflicts || commitsConflict {
			return true, true
		}
	}

	return overlap, false
}

// joinLogs fills the gaps in the first log with entries from the other logs.
//
// An entry before a gap may be obsolete, because a lost WAL record may have replaced it. Such an entry is used only if
// it was committed, or if a later entry confirms it through raft's Log Matching Property.
func joinLogs(logs ...*log) *history {
	h := &history{last: logs[0].last}
	var all entries
	for _, l := range logs {
		all = append(all, l.entries.upTo(h.last.Index)...)
		h.bootstrapped = h.bootstrapped || l.bootstrapped
	}

	// Walk backward from the end of the log. Each entry knows the term of the entry before it, so an accepted entry shows
	// which of the candidates for the preceding index is the right one.
	slices.SortFunc(all, func(a, b entry) int {
		return cmp.Or(cmp.Compare(b.Index, a.Index), cmp.Compare(b.previous, a.previous))
	})
	h.entries = all[:0]
	next := entry{Position: Position{h.last.Term, h.last.Index + 1}}
	for _, e := range all {
		implied := e.Term == next.Term || e.Position == Position{next.previous, next.Index - 1}
		if e.Index < next.Index && (implied || e.committed) {
			h.entries = append(h.entries, e)
			next = e
		}
		if e.committed && e.Position == next.Position {
			h.commit = max(h.commit, e.Index)
		}
	}

	slices.Reverse(h.entries)
	return h
}

// buildIndex reads all requests once, and builds the lookup tables that are used to check a db.
func (h *history) buildIndex(ctx context.Context) error {
	h.puts = make(map[uint64]loggedPut)
	h.partialPuts = make(map[string]bool)
	h.leases = make(map[int64]leaseSpan)
	h.expected = make(map[uint64]bool)

	return h.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(r) {
			h.addWrite(e.Index, w)
		}

		switch {
		case r.LeaseGrant != nil && r.LeaseGrant.TTL <= lease.MaxLeaseTTL:
			h.leases[r.LeaseGrant.ID] = leaseSpan{granted: e.Index, ttl: r.LeaseGrant.TTL}
		case r.LeaseRevoke != nil:
			span := h.leases[r.LeaseRevoke.ID]
			span.revoked = cmp.Or(span.revoked, e.Index)
			h.leases[r.LeaseRevoke.ID] = span
		case r.Compaction != nil:
			h.compactions = append(h.compactions, e)
		case changesRules(r):
			h.ruleChanges = append(h.ruleChanges, e)
		case r.Header == nil:
			h.empty = append(h.empty, e)
		}
	})
}

func (h *history) addWrite(index uint64, w write) {
	// Each raft entry adds at most one revision, so a cluster that started empty never has a revision above its raft index.
	// If the condition of a write names such a revision, the cluster did not start with an empty db.
	if w.expects > int64(index) {
		h.bootstrapped = false
	}

	if w.expects > 0 {
		h.expected[putDigest(w.key, nil, w.expects)] = true
	}

	if isPartial(w.put) {
		h.partialPuts[string(w.key)] = true
	} else if w.put != nil {
		digest := putDigest(w.key, w.put.Value, w.put.Lease)
		if _, repeated := h.puts[digest]; repeated {
			index = 0
		}
		h.puts[digest] = loggedPut{index, w.expects}
	}
}

// find returns the logged put that matches a record.
func (h *history) find(r dbfile.Record) (put loggedPut, found bool) {
	put, found = h.puts[putDigest(r.Key, r.Value, r.Lease)]
	return put, found && !r.Tombstone
}

// contradicts reports whether the log's entry at p.Index has a different term than p.
func (h *history) contradicts(p Position) bool {
	at := h.following(p.Index - 1)
	return len(at) > 0 && p.Term != 0 && at[0].Term != p.Term // etcd before 3.5 keeps no term in its db
}
