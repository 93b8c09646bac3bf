package dbfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
)

// LocateRecords calls fn with the file offset of each leaf page that [File.ForEachRecord] would read for the same start
// revision. It takes the offsets from the branch pages, and reads only one leaf page. It therefore does not report the
// overflow pages of large values.
func (f *File) LocateRecords(ctx context.Context, from int64, fn func(offset int64)) error {
	w := f.newWalk(ctx)
	where, header, err := w.find(BucketKey)
	if errors.Is(err, ErrNoBucket) {
		return nil
	}
	if err != nil {
		return err
	}

	if len(header) < bucketSize {
		return corrupt(where, "bucket header is too short: %d bytes", len(header))
	}
	root := pageID(binary.LittleEndian.Uint64(header))
	if root == 0 {
		return nil // an inline bucket has no pages of its own
	}

	height, err := f.newWalk(ctx).height(root)
	if err != nil {
		return err
	}

	return w.locate(root, height, revisionKey(from), func(leaf pageID) { fn(int64(leaf) * int64(f.meta.pageSize)) })
}

// height returns the number of branch levels above the leaf pages. In a B+tree, all leaves are at the same depth.
func (w *walk) height(id pageID) (int, error) {
	for height := 0; ; height++ {
		p, err := w.read(singlePage(id), height)
		if err != nil || p.isLeaf() || p.count == 0 {
			return height, err
		}
		id = p.element(int(p.count) - 1).child
	}
}

func (w *walk) locate(id pageID, height int, from []byte, fn func(leaf pageID)) error {
	if height == 0 {
		if id >= w.file.meta.pages {
			return corruptFile("page number %d is out of range (valid pages: 2 to %d)", id, w.file.meta.pages-1)
		}
		fn(id)
		return nil
	}

	p, err := w.read(singlePage(id), height)
	if err != nil {
		return err
	}
	if p.isLeaf() {
		return corrupt(id, "leaf page above others")
	}

	for i := range int(p.count) {
		if i+1 < int(p.count) && bytes.Compare(p.element(i+1).key, from) <= 0 {
			continue // all keys of this child precede the start key
		}
		if err := w.locate(p.element(i).child, height-1, from, fn); err != nil {
			return err
		}
	}

	return nil
}
