package dbfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
)

// ErrNoBucket is returned by [File.ForEach] if the bucket does not exist.
var ErrNoBucket = errors.New("no such bucket")

// ForEach calls fn for every key-value pair of a top-level bucket, in key order, starting at the first key >= from. The
// slices are valid only during the call. An error from fn ends the iteration and is returned unchanged.
func (f *File) ForEach(ctx context.Context, bucket string, from []byte, fn func(key, value []byte) error) error {
	w := f.newWalk(ctx)
	where, header, err := w.find(bucket)
	if err != nil {
		return err
	}
	return inBucket([]byte(bucket), w.bucket(where, header, from, 0, fn))
}

// find looks up a top-level bucket. It returns the page that holds the bucket's header, and a copy of the header. For
// an inline bucket, the copy includes the inline page.
func (w *walk) find(bucket string) (where pageID, header []byte, err error) {
	err = w.tree(singlePage(w.file.meta.root), bounds{}, nil, 0, func(id pageID, e element, _ int) error {
		if string(e.key) == bucket && e.isBucket {
			where = id
			header = bytes.Clone(e.value)
		}
		return nil
	})
	if err == nil && header == nil {
		err = ErrNoBucket
	}
	return where, header, err
}

// lastKey returns the highest key of a top-level bucket and the number of its page, or nil
// if the bucket is empty or does not exist. It reads one page for each level of the tree.
func (f *File) lastKey(ctx context.Context, bucket string) (pageID, []byte, error) {
	w := f.newWalk(ctx)
	where, header, err := w.find(bucket)
	if errors.Is(err, ErrNoBucket) {
		return 0, nil, nil
	}
	if err != nil {
		return 0, nil, err
	}

	where, key, err := w.rightmost(where, header)
	return where, bytes.Clone(key), inBucket([]byte(bucket), atPage(where, err))
}

func (w *walk) rightmost(where pageID, header []byte) (pageID, []byte, error) {
	if len(header) < bucketSize {
		return where, nil, corrupt(where, "bucket header is too short: %d bytes", len(header))
	}

	var p page
	var err error
	if root := pageID(binary.LittleEndian.Uint64(header)); root != 0 {
		p, err = w.read(singlePage(root), 0)
		for depth := 1; err == nil; depth++ {
			where = root
			if p.isLeaf() || p.count == 0 {
				break
			}
			root = p.element(int(p.count) - 1).child
			p, err = w.read(singlePage(root), depth)
		}
	} else {
		p, err = parsePage(where, header[bucketSize:])
	}
	if err != nil || !p.isLeaf() || p.count == 0 {
		return where, nil, err
	}

	return where, p.element(int(p.count) - 1).key, nil
}

// ForEachRecord calls fn for every record with a main revision >= from, in revision order. The record's slices are
// valid only during the call.
func (f *File) ForEachRecord(ctx context.Context, from int64, fn func(Record) error) error {
	return f.ForEach(ctx, BucketKey, revisionKey(from), func(key, value []byte) error {
		r, err := ParseRecord(key, value)
		if err != nil {
			return err
		}
		return fn(r)
	})
}

// ForEachLive calls fn for the newest record of every key that is not deleted,
// in order of revision. It remembers a digest of every key that changed since the last
// finished compaction, 24 bytes each.
func (f *File) ForEachLive(ctx context.Context, fn func(Record) error) error {
	return f.ForEachLiveAt(ctx, math.MaxInt64, fn)
}
