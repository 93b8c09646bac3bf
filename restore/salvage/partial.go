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

// maxNamed limits the keys that a plan names.
const maxNamed = 10_000

// partial is the best guess at the newest value of each key, if revisions are missing. It has no history. The sources are a tree, loose pages of
// all dbs for the revisions that the tree lacks, and the log.
type partial struct {
	check   *check // nil if no tree is left
	history *history
	files   []*dbFile

	missing  ranges
	revision int64  // of the newest record
	index    uint64 // of the last entry that the tree has applied
	newest   newestRecords
	edits    map[string]edit
	deleted  []write         // ranges that were deleted after index
	guessed  map[string]bool // keys
	doubts   doubts          // these keys are left out
}

// An edit is the last write to a key in the log, if that is newer than its records.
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
		p.missing, p.index = slices.Clone(c.missing), c.RaftIndex
		p.missing.add(c.revision+1, noEnd)
		for r := range c.patched(ctx, h) {
			p.newest.set(r.Record)
			p.revision = r.Main
		}
	}
	for r := range p.loose(ctx) {
		p.addLoose(r.Record)
	}
	err := h.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(r) {
			p.addWrite(e.Index, w)
		}
	})
	for _, key := range slices.Sorted(maps.Keys(p.edits)) {
		_, existed := p.newest.get([]byte(key))
		if e := p.edits[key]; existed || !e.deletes && !p.hasExpired(e.lease) {
			p.name(key)
		}
	}
	p.doubts = c.doubtsAt(ctx, h, noEnd)
	maps.DeleteFunc(p.doubts, func(key string, d doubt) bool {
		revision, _ := p.newest.get([]byte(key))
		_, edited := p.edits[key]
		return edited || revision != d.revision || p.isDeleted(key, d.lease)
	})
	return p, cmp.Or(err, context.Cause(ctx))
}

// loose iterates over the records in all pages, whether or not a tree leads to them.
func (p *partial) loose(ctx context.Context) iter.Seq[dbfile.RawRecord] {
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

func (p *partial) addLoose(r dbfile.Record) {
	known, existed := p.newest.get(r.Key)
	if r.Main <= known {
		return
	}
	if p.missing.has(r.Main) && looksDamaged(r) { // another page can have a sound copy
		p.name(string(r.Key))
		return
	}
	if !p.missing.has(r.Main) { // the tree would have it, so the key was deleted or written again
		r.Tombstone = true
	}
	p.newest.set(r)
	if !r.Tombstone { // only a put repeats its revision, which proves it
		p.revision = max(p.revision, r.Main)
	}
	if existed || !r.Tombstone && !p.hasExpired(r.Lease) {
		p.name(string(r.Key))
	}
}

func (p *partial) name(key string) {
	if len(p.guessed) < maxNamed {
		p.guessed[key] = true
	}
}

// addWrite decides whether a write is newer than what is known of its key. Of the writes that expect the same revision, only the first can succeed.
func (p *partial) addWrite(index uint64, w write) {
	key := string(w.key)
	revision, exists := p.newest.get(w.key)
	last, edited := p.edits[key]
	isNew := edited || revision == 0 || index > p.index
	if edited {
		revision, exists = last.expects+1, !last.deletes && !p.history.leases[last.lease].endedBefore(index)
	}
	mayBeRefused := p.check != nil && p.check.AuthEnabled
	switch {
	case w.expects > 0 && w.expects < revision, w.expects == 0 && exists:
	case w.expects < 0 && !isNew && len(w.end) == 0:
	case w.expects == otherCondition, isPartial(w.put), mayBeRefused:
		if w.put != nil || exists {
			p.name(key)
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

// hasExpired reports whether the log has the end of a lease.
func (p *partial) hasExpired(lease int64) bool {
	return lease != 0 && p.history.leases[lease].revoked != 0
}

// isDeleted reports whether the log deletes a key with its lease, or in a range.
func (p *partial) isDeleted(key string, lease int64) bool {
	return p.hasExpired(lease) || slices.ContainsFunc(p.deleted, func(w write) bool { return w.deletes(key) })
}

// isEmpty reports whether nothing was found.
func (p *partial) isEmpty() bool { return p.revision == 0 && len(p.edits) == 0 }

// write gives the builder the newest record of each key. Edits get new revisions.
func (p *partial) write(ctx context.Context, b *builder) error {
	written := dbfile.NewKeyMap()
	keep := func(r dbfile.RawRecord) bool {
		revision, exists := p.newest.get(r.Key)
		_, edited := p.edits[string(r.Key)]
		_, again := written.Get(r.Key)
		isNewest := exists && revision == r.Main && r.Version > 0 && !edited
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
	p.loose(ctx)(func(r dbfile.RawRecord) bool { return looksDamaged(r.Record) || keep(r) })
	revision := max(p.revision, 1)
	err := p.history.forEachRequest(ctx, func(e entry, r *etcdserverpb.InternalRaftRequest) {
		for _, w := range writesOf(r) {
			if last := p.edits[string(w.key)]; last.index == e.Index && w.put != nil && !last.deletes && !p.hasExpired(last.lease) {
				revision++
				record := dbfile.Record{Main: revision, CreateRevision: revision, Version: 1}
				b.add(patch{w.put}.apply(dbfile.RawRecord{Record: record, RawKey: revisionKey(revision)}))
			}
		}
	})
	b.markCompacted()
	return err
}
