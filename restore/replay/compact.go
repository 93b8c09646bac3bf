package replay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// removeAtOnce is how many revisions a compaction changes in one transaction. Each may bring a page into memory.
const removeAtOnce = 2000

// settle commits, and finishes the compaction that is scheduled. Later records then take the place of the removed ones, so that
// the file stays as small as that of the member, and below its quota.
//
// Only the first compaction reads the whole db. Later ones take time in proportion to what has changed.
func (d *db) settle(ctx context.Context) (err error) {
	if err := d.commit(); err != nil || d.state.finished >= d.state.scheduled {
		return err
	}
	defer func() {
		if err != nil {
			d.newest = nil // it is ahead of the db
		}
	}()
	stale, err := d.index(ctx)
	if err != nil {
		return err
	}
	for some := range slices.Chunk(stale, removeAtOnce) {
		if err := cmp.Or(d.remove(some), context.Cause(ctx)); err != nil {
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

// index brings d.newest to the scheduled compaction, and returns the revisions that have a record to remove, in order.
func (d *db) index(ctx context.Context) (stale []int64, _ error) {
	file, err := d.read()
	if err != nil {
		return nil, err
	}
	from := d.state.finished // its deletions are still there
	if d.newest == nil {
		d.newest, from = dbfile.NewKeyMap(), 0
	}
	err = file.ForEachRecord(ctx, from, func(r dbfile.Record) error {
		if r.Main > d.state.scheduled {
			return errIndexed
		}
		if before, _ := d.newest.Get(r.Key); before != 0 {
			stale = append(stale, int64(before))
		}
		if r.Tombstone {
			stale, r.Main = append(stale, r.Main), 0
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

// remove deletes the records of some revisions that the compaction removes, and commits.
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

// survives reports whether the compaction keeps a record: the newest one of a key that exists, or a deletion of the compacted
// revision itself, for watchers that begin there (server/storage/mvcc/key_index.go of etcd).
func (d *db) survives(r dbfile.Record) bool {
	if r.Tombstone {
		return r.Main == d.state.scheduled
	}
	newest, _ := d.newest.Get(r.Key)
	return newest == uint64(r.Main)
}
