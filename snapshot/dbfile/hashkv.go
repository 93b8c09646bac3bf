package dbfile

import (
	"context"
	"errors"
	"fmt"
)

// ErrNotComparable is returned by [File.HashKV] if the file does not have all records
// that the hash covers.
var ErrNotComparable = errors.New("not comparable")

// HashKV computes the hash that a live member's Maintenance.HashKV returns for the given revision and compact revision.
// The hash is a CRC-32C over the records of the key bucket, except records that the compaction has removed or will
// remove (server/storage/mvcc/hash.go of etcd).
//
// It returns [ErrNotComparable] unless the file has the needed records, that is, unless the file's compact revision <=
// compactRevision <= revision <= the file's revision. It also returns that error if members can report different hashes
// for the same data; see kvHash.ambiguous.
func (f *File) HashKV(ctx context.Context, revision, compactRevision int64) (uint32, error) {
	c, err := f.Content(ctx)
	if err != nil {
		return 0, err
	}
	last, err := f.LastRevision(ctx)
	if err != nil {
		return 0, err
	}

	// The last record may understate the revision: a new cluster starts at 1, and a compaction can remove the newest record.
	last = max(last, 1, c.CompactRevision)
	compactRevision = max(compactRevision, 0) // a member returns -1 before its first compaction
	if compactRevision < c.CompactRevision || revision < compactRevision || last < revision {
		return 0, fmt.Errorf("%w: the snapshot contains revisions %d to %d, but the hash to compare it with covers revisions %d to %d",
			ErrNotComparable, c.CompactRevision, last, compactRevision, revision)
	}

	h, err := f.newKVHash(ctx, c, revision, compactRevision)
	if err != nil {
		return 0, err
	}

	err = f.ForEach(ctx, BucketKey, nil, func(key, value []byte) error {
		r, err := ParseRecord(key, value)
		if err != nil {
			return err
		}
		h.add(r, key, value)
		return nil
	})
	if err == nil && h.ambiguous() {
		err = fmt.Errorf("%w: etcd has no keys at revision %d. In that case, a member's hash depends on how far its compaction has progressed",
			ErrNotComparable, revision)
	}
	if err != nil {
		return 0, err
	}

	return h.sum(), nil
}

// LastRevision returns the main revision of the newest record, or 0 if there are no records.
func (f *File) LastRevision(ctx context.Context) (int64, error) {
	where, key, err := f.lastKey(ctx, BucketKey)
	if err != nil || key == nil {
		return 0, err
	}
	r, err := parseRevision(key)
	return r.Main, inBucket([]byte(BucketKey), atPage(where, err))
}

// errStop ends an iteration early.
var errStop = errors.New("stop")

// kvHash holds the state of a HashKV computation.
//
// Among the records at or below the compact revision, etcd leaves two kinds out of the hash: tombstones, and records whose
// key was changed again at or before the hashed revision. There is one exception: if no key is live, etcd hashes all
// records.
type kvHash struct {
	revision, compact int64

	// superseded holds the newest record of each key that changed after the last finished compaction. It is nil if
	// there was no compaction.
	superseded *keySet

	filtered crc

	// all is the CRC of all records, including those that etcd normally leaves out of the hash. It is needed only if no key
	// is live, so it is no longer updated once a live key is found.
	all crc

	anyLive bool
}

// newKVHash prepares a HashKV computation. It collects the keys that changed after the last finished compaction,
// because only these keys can have more than one record.
func (f *File) newKVHash(ctx context.Context, c *Content, revision, compact int64) (*kvHash, error) {
	var seed crc
	seed.add([]byte(BucketKey), nil)
	h := &kvHash{revision: revision, compact: compact, filtered: seed, all: seed}
	if compact == 0 {
		return h, nil
	}

	h.superseded = newKeySet()
	err := f.ForEach(ctx, BucketKey, revisionKey(c.FinishedCompact+1), func(key, value []byte) error {
		r, err := ParseRecord(key, value)
		if err == nil && r.Main > revision {
			err = errStop
		}
		if err != nil {
			return err
		}
		h.superseded.put(r)
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return h, err
}

// add hashes record r with its raw key and value.
func (h *kvHash) add(r Record, key, value []byte) {
	if r.Main > h.revision {
		return
	}
	// etcd never hashes a tombstone at the compact revision, although some versions keep it in the db.
	if r.Tombstone && r.Main == h.compact {
		return
	}

	if !h.anyLive {
		h.all.add(key, value)
	}

	if !h.isNewest(r) {
		if r.Main <= h.compact {
			return
		}
	} else if !r.Tombstone {
		h.anyLive = true
	} else if r.Main <= h.compact {
		return
	}

	h.filtered.add(key, value)
}

func (h *kvHash) isNewest(r Record) bool {
	if h.superseded == nil {
		return true
	}
	main, deleted, ok := h.superseded.newest(r.Key)

	// Compare the tombstone flag as well as the revision. One transaction can both put and delete a key, which gives the
	// key two records with the same main revision.
	return !ok || main == r.Main && deleted == r.Tombstone
}

func (h *kvHash) sum() uint32 {
	if h.anyLive {
		return h.filtered.sum
	}
	return h.all.sum
}

// ambiguous reports whether members can return different hashes for the same revision and compact revision.
//
// This can happen if no key is live. etcd then hashes all records that the compaction has not removed yet, unless it
// answers from its cache.
func (h *kvHash) ambiguous() bool {
	return h.superseded != nil && !h.anyLive && h.all.sum != h.filtered.sum
}

// fork returns an empty hash with the same parameters as h, for use on the second half of the records. When both halves
// are complete, join combines them.
func (h *kvHash) fork() *kvHash {
	return &kvHash{revision: h.revision, compact: h.compact, superseded: h.superseded}
}

func (h *kvHash) join(next *kvHash) {
	h.filtered.join(next.filtered)
	h.all.join(next.all)
	h.anyLive = h.anyLive || next.anyLive
}
