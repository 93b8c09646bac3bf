package relist

import (
	"context"
	"iter"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

const (
	pageSize   = 1000 // number of objects in one S3 list response
	timeFormat = dayFormat + "T150405Z"

	// parts is the largest number of key ranges that are listed concurrently.
	parts = 8

	// minPages is how many more pages must be expected to divide a listing. Each range wastes some of its last page.
	minPages = 3

	// pagesAhead limits the memory of a listing. A range pauses when that many of its pages wait for the caller.
	pagesAhead = 4
)

// List is like [storage.Store.List], but faster for a lineage that spans many pages. If the store is a [storage.Seeker], List divides
// such a listing into time ranges, and lists the ranges concurrently. If a range fails, it continues page by page. It does the same if
// now is nil.
func List(ctx context.Context, store storage.Store, prefix string, now func() time.Time) iter.Seq2[storage.Object, error] {
	seeker, canSeek := store.(storage.Seeker)
	if !canSeek || now == nil || !strings.HasSuffix(prefix, backupsDir) {
		return store.List(ctx, prefix)
	}

	return func(yield func(storage.Object, error) bool) {
		seen := 0
		first := ""   // the first key of the current page
		reached := "" // the last key that the ranges have yielded
		mayTry := true
		for o, err := range store.List(ctx, prefix) {
			if err == nil && o.Key <= reached {
				continue
			}
			if !yield(o, err) || err != nil {
				return
			}

			seen++
			if seen%pageSize == 1 {
				first = o.Key
			}
			if seen%pageSize != 0 || !mayTry {
				continue
			}

			// A page is complete. Try to list the remaining objects concurrently.
			starts := rangeStarts(prefix, first, o.Key, now())
			if starts == nil {
				continue
			}
			for o, err := range listRanges(ctx, seeker, prefix, starts) {
				if err != nil {
					mayTry = false
					break
				}
				if !yield(o, nil) {
					return
				}
				reached = o.Key
			}
			if mayTry {
				return
			}
		}
	}
}

// rangeStarts divides the time between lastKey and now into equal ranges, and returns the start key of each range.
// firstKey and lastKey delimit the page that was just listed. The result is nil if only a few more pages are expected.
func rangeStarts(prefix, firstKey, lastKey string, now time.Time) []string {
	first := timeOf(prefix, firstKey)
	last := timeOf(prefix, lastKey)
	pages := int(now.Sub(last) / max(last.Sub(first), time.Second))
	if last.IsZero() || pages < minPages {
		return nil
	}

	ranges := min(pages+1, parts)
	step := now.Sub(last) / time.Duration(ranges)
	starts := []string{lastKey}
	for i := 1; i < ranges; i++ {
		starts = append(starts, max(lastKey, prefix+last.Add(time.Duration(i)*step).Format(timeFormat)))
	}
	return starts
}

// timeOf returns the timestamp of the backup ID in key, or the zero time if there is none.
func timeOf(prefix, key string) time.Time {
	text, _, _ := strings.Cut(strings.TrimPrefix(key, prefix), "-")
	t, _ := time.Parse(timeFormat, text)
	return t
}

// listRanges yields all objects after starts[0], in order. It runs one concurrent listing for each start key. The keys must be in
// ascending order.
func listRanges(ctx context.Context, store storage.Seeker, prefix string, starts []string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		var listing fail.Group
		defer listing.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		ranges := make([]keyRange, len(starts))
		for i, after := range starts {
			ranges[i] = keyRange{after: after, objects: make(chan storage.Object, pagesAhead*pageSize)}
			if i+1 < len(starts) {
				ranges[i].last = starts[i+1]
			}
			listing.Go(func() { ranges[i].list(ctx, store, prefix) })
		}

		for i := range ranges {
			for o := range ranges[i].objects {
				if !yield(o, nil) {
					return
				}
			}
			if err := ranges[i].err; err != nil {
				yield(storage.Object{}, err)
				return
			}
		}
	}
}

// keyRange is one part of a divided listing.
type keyRange struct {
	after, last string // last is "" for the range that has no end
	objects     chan storage.Object
	err         error // set before objects is closed
}

func (r *keyRange) list(ctx context.Context, store storage.Seeker, prefix string) {
	defer close(r.objects)
	defer fail.Catch(&r.err)

	for o, err := range store.ListAfter(ctx, prefix, r.after) {
		if err != nil || r.last != "" && o.Key > r.last {
			r.err = err
			return
		}

		select {
		case r.objects <- o:
		case <-ctx.Done():
			r.err = ctx.Err()
			return
		}
	}
}
