package salvage

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// maxNamed is the maximum number of keys in [Plan.Guessed] and in [Plan.Doubtful].
const maxNamed = 10_000

// partial is a best guess at the newest value of each key, without history. It is used if revisions are missing. Its
// sources are a tree and the raft log. For the revisions that the tree lacks, it also scans the raw pages of all dbs.
type partial struct {
	check   *check // nil if no tree is readable
	history *history
	files   []*dbFile

	missing  ranges
	revision int64  // revision of the newest record
	index    uint64 // raft index of the last entry that was applied to the tree
	newest   newestRecords
	edits    map[string]edit
	deleted  []write         // range deletions in the log that the tree does not include yet
	guessed  map[string]bool // keys whose recovered state is uncertain
	doubts   doubts          // keys that are omitted because their values look damaged
}

// An edit is the last logged write to a key. It is kept only if it is newer than all of the key's records.
type edit struct {
	index   uint64
	expects int64
	lease   int64
	deletes bool
}

func newPartial(ctx context.Context, c *check, h *history, files []*dbFile) (*partial, error) {
	p := &partial{
		check: c, history: h, files: files, missing: ranges{{1, noEnd}},
		newest: newestRecords{dbfile.NewKeyMap()}, edits: make(map[string]edit), guessed: make(map[string]bool),
	}

	if c != nil {
		p.missing = slices.Clone(c.missing)
		p.index = c.RaftIndex
		p.missing.add(c.revision+1, noEnd)
		for r := range c.patched(ctx, h) {
			p.newest.set(r.Record)
			p.revision = r.Main
		}
	}

	for r := range p.scanPages(ctx) {
		p.addScanned(r.Record)
	}

	// Add the logged writes that are newer than the records.
	err := h.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(r) {
			p.addWrite(e.Index, w)
		}
	})
	for _, key := range slices.Sorted(maps.Keys(p.edits)) {
		_, existed := p.newest.get([]byte(key))
		if e := p.edits[key]; existed || !e.deletes && !p.hasExpired(e.lease) {
			p.markGuessed(key)
		}
	}

	// A damaged value matters only if nothing has replaced or deleted it.
	p.doubts = c.doubtsAt(ctx, h, noEnd)
	maps.DeleteFunc(p.doubts, func(key string, d doubt) bool {
		revision, _ := p.newest.get([]byte(key))
		_, edited := p.edits[key]
		return edited || revision != d.revision || p.isDeleted(key, d.lease)
	})

	return p, cmp.Or(err, context.Cause(ctx))
}

// scanPages iterates over the records in all pages of the files, including pages that no tree references.
func (p *partial) scanPages(ctx context.Context) iter.Seq[dbfile.RawRecord] {
	return func(yield func(dbfile.RawRecord) bool) {
		for _, f := range p.files {
			for r := range dbfile.ScanRecords(ctx, f, f.Size()) {
				if len(r.Key) > 0 && !yield(r) {
					return
				}
			}
		}
	}
}

func (p *partial) addScanned(r dbfile.Record) {
	known, existed := p.newest.get(r.Key)
	if r.Main <= known {
		return
	}
	if p.missing.has(r.Main) && looksDamaged(r) { // skip this copy; another page may have an intact copy
		p.markGuessed(string(r.Key))
		return
	}

	// r was found in the raw pages, but is not in the db's tree. If the tree has lost nothing at r's revision, the key must
	// have been deleted or overwritten later, so treat r as a deletion.
	if !p.missing.has(r.Main) {
		r.Tombstone = true
	}
	p.newest.set(r)

	// Only a put may raise the newest known revision. The record of a put stores its revision twice, so damage to the number
	// would be noticed. The record of a deletion stores its revision only once.
	if !r.Tombstone {
		p.revision = max(p.revision, r.Main)
	}

	if existed || !r.Tombstone && !p.hasExpired(r.Lease) {
		p.markGuessed(string(r.Key))
	}
}

func (p *partial) markGuessed(key string) {
	if len(p.guessed) < maxNamed {
		p.guessed[key] = true
	}
}

// addWrite applies a logged write if it is newer than the known state of its key. If several writes expect the same
// revision, only the first can have succeeded.
func (p *partial) addWrite(index uint64, w write) {
	key := string(w.key)
	revision, exists := p.newest.get(w.key)
	last, edited := p.edits[key]
	isNew := edited || revision == 0 || index > p.index
	if edited {
		revision = last.expects + 1
		exists = !last.deletes && !p.history.leases[last.lease].endedBefore(index)
	}

	mayBeRefused := p.check != nil && p.check.AuthEnabled
	switch {
	case w.expects > 0 && w.expects < revision, w.expects == 0 && exists:
	case w.expects < 0 && !isNew && len(w.end) == 0:
	case w.expects == otherCondition, isPartial(w.put), mayBeRefused:
		if w.put != nil || exists {
			p.markGuessed(key)
		}
	case len(w.end) > 0:
		p.deleteRange(index, w)
	default:
		p.edits[key] = edit{index: index, expects: max(w.expects, last.expects), lease: w.put.GetLease(), deletes: w.put == nil}
	}
}

func (p *partial) deleteRange(index uint64, w write) {
	for key, e := range p.edits {
		if w.deletes(key) {
			p.edits[key] = edit{index: index, expects: e.expects, deletes: true}
		}
	}

	if index > p.index {
		p.deleted = append(p.deleted, w)
	}
}

// hasExpired reports whether the log contains the revocation of a lease.
func (p *partial) hasExpired(lease int64) bool {
	return lease != 0 && p.history.leases[lease].revoked != 0
}

// isDeleted reports whether the log deletes a key by revoking its lease or by deleting a range.
func (p *partial) isDeleted(key string, lease int64) bool {
	return p.hasExpired(lease) || slices.ContainsFunc(p.deleted, func(w write) bool { return w.deletes(key) })
}

// isEmpty reports whether nothing was found.
func (p *partial) isEmpty() bool { return p.revision == 0 && len(p.edits) == 0 }

// write adds the newest record of each key to b. Writes from the raft log get new revisions.
func (p *partial) write(ctx context.Context, b *builder) error {
	written := dbfile.NewKeyMap()
	keep := func(r dbfile.RawRecord) bool {
		revision, exists := p.newest.get(r.Key)
		_, edited := p.edits[string(r.Key)]
		_, again := written.Get(r.Key)
		isNewestPut := exists && revision == r.Main && r.Version > 0
		isNewest := isNewestPut && !edited
		_, isDoubtful := p.doubts[string(r.Key)]
		isLeftOut := isDoubtful || p.isDeleted(string(r.Key), r.Lease)
		if isNewest && !isLeftOut && !again {
			written.Set(r.Key, 0)
			b.add(r)
		}
		return b.err == nil
	}

	if p.check != nil {
		p.check.patched(ctx, p.history)(keep)
	}
	p.scanPages(ctx)(func(r dbfile.RawRecord) bool { return looksDamaged(r.Record) || keep(r) })

	// Append the puts that exist only in the raft log.
	revision := max(p.revision, 1)
	err := p.history.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(r) {
			last := p.edits[string(w.key)]
			isLastPut := last.index == e.Index && w.put != nil && !last.deletes
			if isLastPut && !p.hasExpired(last.lease) {
				revision++
				record := dbfile.Record{Main: revision, CreateRevision: revision, Version: 1}
				b.add(patch{w.put}.apply(dbfile.RawRecord{Record: record, RawKey: revisionKey(revision)}))
			}
		}
	})

	b.markCompacted()
	return err
}
