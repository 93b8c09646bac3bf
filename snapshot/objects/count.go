package objects

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Count returns how many objects existed at a revision, by type and namespace. The Name of each returned ID is empty.
// Revision 0 means the newest revision. The counts match what the Kubernetes API reported at that revision.
//
// If the newest compaction has finished, which is almost always the case, Count reads the db once and keeps no keys in memory.
func Count(ctx context.Context, db *dbfile.File, prefix string, revision int64) (map[ID]int, error) {
	h, err := readHistory(ctx, db)
	if err != nil {
		return nil, err
	}
	if revision, err = h.resolve(revision); err != nil {
		return nil, err
	}

	counts := make(map[ID]int)
	add := func(r dbfile.Record, n int) {
		if id, ok := ParseKey(prefix, r.Key); ok {
			id.Name = ""
			counts[id] += n
			if counts[id] == 0 {
				delete(counts, id)
			}
		}
	}

	if !h.compacted {
		err := db.ForEachLiveAt(ctx, revision, func(r dbfile.Record) error { add(r, 1); return nil })
		return counts, err
	}

	err = db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		if r.Main > revision {
			return errStop
		}
		add(r, h.keyDelta(r))
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return counts, err
}

// errStop ends an iteration early.
var errStop = errors.New("enough was read")

// history is the range of revisions that can be read from a db.
type history struct {
	first, last int64
	compacted   bool // true if the newest compaction has finished
}

func readHistory(ctx context.Context, db *dbfile.File) (history, error) {
	content, err := db.Content(ctx)
	if err != nil {
		return history{}, err
	}
	last, err := db.LastRevision(ctx)
	first := max(content.CompactRevision, 1) // a new cluster starts at revision 1
	return history{first, max(first, last), content.FinishedCompact == content.CompactRevision}, err
}

// resolve returns the given revision if it is in range, or the newest revision if it is 0.
func (h history) resolve(revision int64) (int64, error) {
	switch {
	case revision == 0:
		return h.last, nil
	case revision < h.first || revision > h.last:
		return 0, fail.Usagef("revision %d is not in the snapshot, which has revisions %d to %d", revision, h.first, h.last)
	}
	return revision, nil
}

// keyDelta returns the effect of a record on the number of live keys: -1, 0 or 1. It relies on a finished compaction,
// which leaves exactly one put for each live key.
func (h history) keyDelta(r dbfile.Record) int {
	switch {
	case r.Main <= h.first && r.Tombstone: // some etcd versions keep tombstones at the compact revision
		return 0
	case r.Tombstone:
		return -1
	case r.Main <= h.first || r.Version == 1:
		return 1
	}
	return 0
}
