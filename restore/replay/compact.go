package replay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// removeBatchSize is the number of revisions that a compaction processes in one transaction. It limits the memory use,
// because each revision may load a page.
const removeBatchSize = 2000

// commitAndCompact commits the open transaction and runs the scheduled compaction, if any. Later records reuse the
// freed space, so the file stays as small as the member's db, and below the quota.
//
// Only the first compaction reads the whole db. Later compactions take time in proportion to the changes.
func (d *db) commitAndCompact(ctx context.Context) (err error) {
	if err := d.commit(); err != nil || d.state.finished >= d.state.scheduled {
		return err
	}

	defer func() {
		if err != nil {
			// The key index already reflects the compaction that has failed, so it no longer matches the db. Discard it.
			d.newest = nil
		}
	}()

	stale, err := d.updateIndex(ctx)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(stale, removeBatchSize) {
		if err := cmp.Or(d.remove(batch), context.Cause(ctx)); err != nil {
			return err
		}
	}

	if err := d.begin(); err != nil {
		return err
	}
	d.state.finished = d.state.scheduled
	if err := d.putRevision(finishedKey, d.state.finished); err != nil {
		return err
	}
	return d.commit()
}

// errIndexed ends the scan at the revision of the compaction.
var errIndexed = errors.New("all compacted revisions are indexed")

// updateIndex advances the key index d.newest to the revision of the scheduled compaction. It returns the sorted
// revisions that contain a record to remove.
func (d *db) updateIndex(ctx context.Context) (stale []int64, _ error) {
	file, err := d.read()
	if err != nil {
		return nil, err
	}

	// Start at the revision of the previous compaction, not after it. A compaction keeps the tombstones at its own revision,
	// so these tombstones are still to be removed.
	from := d.state.finished
	if d.newest == nil {
		d.newest = dbfile.NewKeyMap()
		from = 0
	}

	err = file.ForEachRecord(ctx, from, func(r dbfile.Record) error {
		if r.Main > d.state.scheduled {
			return errIndexed
		}

		if before, _ := d.newest.Get(r.Key); before != 0 {
			stale = append(stale, int64(before))
		}
		if r.Tombstone {
			stale = append(stale, r.Main)
			r.Main = 0
		}
		d.newest.Set(r.Key, uint64(r.Main))
		return nil
	})
	if err != nil && !errors.Is(err, errIndexed) {
		return nil, err
	}

	slices.Sort(stale)
	return slices.Compact(stale), nil
}

// remove deletes the obsolete records of the given revisions, and commits.
func (d *db) remove(revisions []int64) error {
	if err := d.begin(); err != nil {
		return err
	}

	var old [][]byte
	c := d.tx.Bucket(keyBucket).Cursor()
	for _, revision := range revisions {
		first := revisionKey(revision)
		for key, value := c.Seek(first); bytes.HasPrefix(key, first[:8]); key, value = c.Next() {
			r, err := dbfile.ParseRecord(key, value)
			if err != nil {
				return err
			}
			if !d.survives(r) {
				old = append(old, key)
			}
		}
	}

	for _, key := range old {
		c.Seek(key)
		if err := c.Delete(); err != nil {
			return err
		}
	}

	return d.commit()
}

// survives reports whether the compaction keeps a record. It keeps the newest record of each live key. It also keeps
// the tombstones at the compacted revision, for watchers that start at that revision. See
// server/storage/mvcc/key_index.go in etcd.
func (d *db) survives(r dbfile.Record) bool {
	if r.Tombstone {
		return r.Main == d.state.scheduled
	}
	newest, _ := d.newest.Get(r.Key)
	return newest == uint64(r.Main)
}
