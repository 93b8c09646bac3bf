package relist

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

const (
	pageSize   = 1000 // number of objects in one S3 list response
	timeFormat = dayFormat + "T150405Z"

	// parts is the number of key ranges that are listed concurrently.
	parts = 4

	// pagesPerPart is the minimum expected number of pages per range. Each range wastes some of its last page, so short
	// ranges are inefficient.
	pagesPerPart = 4
)

// Split wraps the function list to speed up listings of lineages that span many pages. It divides such a listing into
// time ranges, and lists the ranges concurrently. If a range fails, it falls back to the wrapped function.
func Split(list Lister[storage.Object], store storage.Seeker, now time.Time) Lister[storage.Object] {
	return func(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
		if !strings.HasSuffix(prefix, backupsDir) {
			return list(ctx, prefix)
		}

		return func(yield func(storage.Object, error) bool) {
			seen := 0
			first := ""
			mayTry := true
			for o, err := range list(ctx, prefix) {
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
				starts := rangeStarts(prefix, first, o.Key, now)
				if starts == nil {
					continue
				}
				if rest, err := listRanges(ctx, store, prefix, starts); err == nil {
					yieldAll(rest, yield)
					return
				}
				mayTry = false
			}
		}
	}
}

// rangeStarts divides the time between lastKey and now into equal ranges, and returns the start key of each range.
// firstKey and lastKey delimit the page that was just listed. The result is nil if only a few more pages are expected.
func rangeStarts(prefix, firstKey, lastKey string, now time.Time) []string {
	first := timeOf(prefix, firstKey)
	last := timeOf(prefix, lastKey)
	step := now.Sub(last) / parts
	if last.IsZero() || step/pagesPerPart <= max(last.Sub(first), time.Second) {
		return nil
	}

	starts := []string{lastKey}
	for i := 1; i < parts; i++ {
		starts = append(starts, prefix+last.Add(time.Duration(i)*step).Format(timeFormat))
	}
	return starts
}

// timeOf returns the timestamp of the backup ID in key, or the zero time if there is none.
func timeOf(prefix, key string) time.Time {
	text, _, _ := strings.Cut(strings.TrimPrefix(key, prefix), "-")
	t, _ := time.Parse(timeFormat, text)
	return t
}

// listRanges returns all objects after starts[0]. It runs one concurrent listing for each start key. The keys must be
// in ascending order.
func listRanges(ctx context.Context, store storage.Seeker, prefix string, starts []string) ([]storage.Object, error) {
	ranges := make([][]storage.Object, len(starts))
	group, ctx := errgroup.WithContext(ctx)
	for i, after := range starts {
		group.Go(func() (err error) {
			defer fail.Catch(&err)
			for o, err := range store.ListAfter(ctx, prefix, after) {
				if err != nil || i+1 < len(starts) && o.Key > starts[i+1] {
					return err
				}
				ranges[i] = append(ranges[i], o)
			}
			return nil
		})
	}

	err := group.Wait()
	return slices.Concat(ranges...), err
}
