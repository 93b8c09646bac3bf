package dbfile

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
)

// maxDepth limits the nesting of pages and buckets. Each bbolt page has at least two keys, so 40 levels would need more
// pages than any disk can hold.
const maxDepth = 40

// checkEvery is how many pages are read between two checks of the context.
const checkEvery = 1024

// pairFunc is called for each key-value pair of a bucket, in key order. value is nil for a nested bucket. The slices
// are valid only during the call.
type pairFunc func(key, value []byte) error

// walk reads B+trees and makes all the checks of bbolt's Tx.Check: page numbers are in
// range and used once, page types are right, elements are in bounds, keys are in order
// within and across pages. This includes inline and nested buckets.
type walk struct {
	ctx     context.Context
	file    *File
	reached bitmap
	pages   int // number of pages read so far
	windows [maxDepth]window
}

func (f *File) newWalk(ctx context.Context) *walk {
	return &walk{ctx: ctx, file: f, reached: newBitmap(f.meta.pages)}
}

// bounds limits the keys of a subtree: min is inclusive, max exclusive, nil is
// unbounded.
type bounds struct{ min, max []byte }

// readFunc walks one bucket, as [walk.bucket] does.
type readFunc func(pair pairFunc, secondHalf ...pairFunc) error

// buckets calls visit for each top-level bucket. It passes the bucket's name, and a function that reads the bucket's
// content. visit must call that function.
func (w *walk) buckets(visit func(name []byte, read readFunc) error) error {
	return w.tree(singlePage(w.file.meta.root), bounds{}, nil, 0, func(where pageID, e element, depth int) error {
		if !e.isBucket {
			return corrupt(where, "key %q is not in any bucket", abbreviate(e.key))
		}
		return inBucket(e.key, visit(e.key, func(pair pairFunc, secondHalf ...pairFunc) error {
			return w.bucket(where, e.value, nil, depth, pair, secondHalf...)
		}))
	})
}

// bucket walks one bucket, whose header is in bucketValue. It calls onPair for each key >= from.
//
// If secondHalf is given and the db is large, the two halves of the bucket are walked in parallel. onPair then receives the
// keys of the first half, and secondHalf receives the rest.
func (w *walk) bucket(where pageID, bucketValue, from []byte, depth int, onPair pairFunc, secondHalf ...pairFunc) error {
	if len(bucketValue) < bucketSize {
		return corrupt(where, "bucket header is too short: %d bytes", len(bucketValue))
	}

	root := pageID(binary.LittleEndian.Uint64(bucketValue))
	switch {
	case root != 0 && len(secondHalf) > 0 && w.file.meta.pages >= minParallelPages:
		return atPage(where, w.halves(root, depth+1, onPair, secondHalf[0]))
	case root != 0:
		return atPage(where, w.tree(singlePage(root), bounds{}, from, depth+1, w.pairs(from, onPair)))
	case depth >= maxDepth:
		// The bucket is inline, so it is not read with w.read, which checks the depth for all other buckets.
		return corrupt(where, "buckets nested deeper than %d levels", maxDepth)
	}

	// The bucket is inline: its only page follows the header.
	p, err := parsePage(where, bucketValue[bucketSize:])
	if err != nil {
		return err
	}
	if !p.isLeaf() || p.overflow != 0 {
		return corrupt(where, "inline bucket is not a single leaf page")
	}

	return w.leaf(where, p, bounds{}, depth+1, w.pairs(from, onPair))
}

// pairs returns a leafFunc that passes a bucket's elements to the given callback. The leafFunc also walks nested buckets, to
// check their structure.
func (w *walk) pairs(from []byte, pair pairFunc) leafFunc {
	return func(where pageID, e element, depth int) error {
		if !e.isBucket {
			if bytes.Compare(e.key, from) < 0 {
				return nil
			}
			return pair(e.key, e.value)
		}

		if err := w.bucket(where, e.value, nil, depth, func(_, _ []byte) error { return nil }); err != nil {
			return err
		}
		return pair(e.key, nil)
	}
}

type leafFunc func(where pageID, e element, depth int) error

// tree walks the subtree rooted at the first page of s. It skips pages that hold only keys < from.
func (w *walk) tree(s span, b bounds, from []byte, depth int, leaf leafFunc) error {
	id := s.first
	p, err := w.read(s, depth)
	if err != nil {
		return err
	}

	if p.isLeaf() {
		return w.leaf(id, p, b, depth, leaf)
	}

	if err := checkBranch(id, p, b); err != nil {
		return err
	}
	return w.children(p, 0, int(p.count), b, from, depth, leaf)
}

// checkBranch checks the key order of a branch page. It runs before the children are read, so that a wrong key in this
// page is not blamed on a child.
func checkBranch(id pageID, p page, b bounds) error {
	if p.count == 0 {
		return corrupt(id, "branch page without children")
	}

	var previous []byte
	for i := range int(p.count) {
		key := p.element(i).key
		if err := checkOrder(id, i, key, previous, b); err != nil {
			return err
		}
		previous = key
	}

	return nil
}

// children walks the children of a branch page that have an index in [first, end).
func (w *walk) children(p page, first, end int, b bounds, from []byte, depth int, leaf leafFunc) error {
	var siblings span
	for i := first; i < end; i++ {
		e := p.element(i)
		siblings = siblings.from(e.child)
		if siblings.empty() {
			siblings = p.adjacent(i, w.file.readAhead())
		}

		child := bounds{min: e.key, max: b.max}
		if i+1 < int(p.count) {
			child.max = p.element(i + 1).key
		}
		if from != nil && child.max != nil && bytes.Compare(child.max, from) <= 0 {
			continue
		}

		if err := w.tree(siblings, child, from, depth+1, leaf); err != nil {
			return atPage(p.id, err)
		}
	}

	return nil
}

func (w *walk) leaf(where pageID, p page, b bounds, depth int, visit leafFunc) error {
	if p.count == 0 && b.min != nil {
		return corrupt(where, "empty leaf page below a branch page")
	}

	var previous []byte
	for i := range int(p.count) {
		e := p.element(i)
		if err := checkOrder(where, i, e.key, previous, b); err != nil {
			return err
		}
		previous = e.key

		if err := visit(where, e, depth); err != nil {
			return atPage(where, err)
		}
	}

	return nil
}

func checkOrder(where pageID, i int, key, previous []byte, b bounds) error {
	if i > 0 && bytes.Compare(previous, key) >= 0 {
		return corrupt(where, "key %d is out of order", i)
	}
	if i == 0 && b.min != nil && bytes.Compare(key, b.min) < 0 {
		return corrupt(where, "the first key is smaller than the key in the parent page")
	}
	if b.max != nil && bytes.Compare(key, b.max) >= 0 {
		return corrupt(where, "key %d is too large for this page's key range", i)
	}
	return nil
}

// read returns the first page of s with its overflow pages and marks them as reached. The
// page is valid until the next read at the same depth.
func (w *walk) read(s span, depth int) (page, error) {
	id := s.first
	if depth >= maxDepth {
		return page{}, corrupt(id, "tree deeper than %d levels", maxDepth)
	}

	w.pages++
	if w.pages%checkEvery == 0 {
		if err := w.ctx.Err(); err != nil {
			return page{}, err
		}
	}

	data, err := w.file.readRun(s, &w.windows[depth])
	if err != nil {
		return page{}, err
	}
	p, err := parsePage(id, data)
	if err != nil {
		return page{}, err
	}

	return p, w.markReached(id, p.overflow)
}

func (w *walk) markReached(id pageID, overflow uint32) error {
	for i := id; i <= id+pageID(overflow); i++ {
		if !w.reached.claim(i) {
			return corrupt(i, "referenced more than once")
		}
	}
	return nil
}

// inBucket adds the bucket name to err, if err is a [*CorruptError] that names no bucket yet.
func inBucket(name []byte, err error) error {
	if e, ok := errors.AsType[*CorruptError](err); ok && e.Bucket == "" {
		e.Bucket = string(abbreviate(name))
	}
	return err
}

// atPage adds the page number to err, if err is a [*CorruptError] that names no page yet.
func atPage(where pageID, err error) error {
	if e, ok := errors.AsType[*CorruptError](err); ok && e.Page < 0 {
		e.Page = int64(where)
	}
	return err
}

// abbreviate shortens a name for an error: a damaged name can be very long.
func abbreviate(b []byte) []byte {
	return b[:min(len(b), 64)]
}
