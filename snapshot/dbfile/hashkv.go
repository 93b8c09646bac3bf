package dbfile

import (
	"context"
	"errors"
	"fmt"
)

// ErrNotComparable is returned by [File.HashKV] if the file does not have all records
// that the hash covers.
var ErrNotComparable = errors.New("not comparable")

// HashKV computes the hash that Maintenance.HashKV of a live member returns for
// revision, if the response has compactRevision. It is a CRC-32C over the records of the
// key bucket, without those that the compaction removes or will remove
// (server/storage/mvcc/hash.go of etcd).
//
// The file must have the records: the error is [ErrNotComparable] unless the file's own
// compact revision <= compactRevision <= revision <= the file's revision. It is also
// returned if members can return different hashes for the same data; see ambiguous.
func (f *File) HashKV(ctx context.Context, revision, compactRevision int64) (uint32, error) {
	c, err := f.Content(ctx)
	if err != nil {
		return 0, err
	}
	last, err := f.LastRevision(ctx)
	if err != nil {
		return 0, err
	}
	last = max(last, 1, c.CompactRevision)    // a cluster begins at 1; the newest record can be compacted away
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
		err = fmt.Errorf("%w: etcd has no keys at revision %d. In that case, a member's hash depends on "+
			"how far its compaction has progressed", ErrNotComparable, revision)
	}
	if err != nil {
		return 0, err
	}
	return h.sum(), nil
}

// LastRevision returns the newest main revision, 0 if there are no records.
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

// kvHash is the hash while it is computed. Of the records at or below the compact
// revision, etcd hashes only the newest of each key at or below the hashed revision, and
// no tombstones. If no key is live, it hashes all records.
type kvHash struct {
	revision, compact int64
	superseded        *keySet // newest records above the finished compaction; nil without a compaction

	filtered crc
	all      crc // not continued once a key is live
	anyLive  bool
}

// newKVHash collects the keys that have changed since the finished compaction, because
// only these can have more than one record.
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
	if r.Tombstone && r.Main == h.compact {
		return // removed by some versions, kept by others, hashed by none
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
	return !ok || main == r.Main && deleted == r.Tombstone // a transaction can put and delete a key
}

func (h *kvHash) sum() uint32 {
	if h.anyLive {
		return h.filtered.sum
	}
	return h.all.sum
}

// ambiguous reports whether members can return different hashes for the same pair of
// revisions. This happens if no key is live: then etcd hashes all records that its
// compaction has not removed yet, but not if the answer comes from its cache.
func (h *kvHash) ambiguous() bool {
	return h.superseded != nil && !h.anyLive && h.all.sum != h.filtered.sum
}

// behind returns a hash for the records behind those of h, which is joined when both are
// complete.
func (h *kvHash) behind() *kvHash {
	return &kvHash{revision: h.revision, compact: h.compact, superseded: h.superseded}
}

func (h *kvHash) join(next *kvHash) {
	h.filtered.join(next.filtered)
	h.all.join(next.all)
	h.anyLive = h.anyLive || next.anyLive
}
