package changelog

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Hidden returns the oldest versions of the objects since a time that were deleted or overwritten, unless a merge has replaced them.
func (l *Log) Hidden(ctx context.Context, v storage.Versioner, since time.Time) ([]storage.Version, error) {
	current, err := l.objects(ctx)
	if err != nil {
		return nil, err
	}
	w := &versionWalk{Log: l, since: since, canSkip: true}
	for _, o := range current {
		if o.merged && o.Until.Before(since) {
			w.covered = o.to
		}
	}
	for more := true; more; {
		if more, err = w.walk(ctx, v); err != nil {
			return nil, err
		}
	}
	if len(w.hidden) == 0 {
		return nil, nil
	}
	if current, err = l.objects(ctx); err != nil { // a listing is not atomic, and a merge may have passed it
		return nil, err
	}
	var found []storage.Version
	for _, h := range w.hidden {
		if !slices.ContainsFunc(current, func(o *object) bool { return o.key != h.Key && o.from <= h.from && h.to <= o.to }) {
			found = append(found, h.Version)
		}
	}
	return found, nil
}

// versionWalk goes through the versions of a log. Nearly all of them are of segments that were merged.
type versionWalk struct {
	*Log
	since   time.Time
	covered int64 // the last segment of the objects so far
	canSkip bool  // the store begins a listing where it is asked to
	hidden  []hiddenObject
}

type hiddenObject struct {
	storage.Version
	from, to int64
}

// worthSkipping is how many deleted segments fill a page of a listing.
const worthSkipping = 500

// walk lists from the end of what is covered. It returns true if it has stopped, to skip the parts of a large object.
func (w *versionWalk) walk(ctx context.Context, v storage.Versioner) (more bool, _ error) {
	start, after := w.covered, ""
	if start > 0 {
		after = w.key(start)
	}
	for all, err := range v.Versions(ctx, w.prefix(), after) {
		if err != nil {
			return false, err
		}
		o, ok := parseName(strings.TrimPrefix(all[0].Key, w.prefix()))
		switch {
		case !ok:
		case o.from < start:
			w.canSkip = false
		case o.to > w.covered:
			w.add(o, all)
		case w.canSkip && w.covered-o.from > worthSkipping:
			return true, nil
		}
	}
	return false, nil
}

// add notes an object that leads further than all before it.
func (w *versionWalk) add(o *object, all []storage.Version) {
	w.covered = o.to
	if n := len(w.hidden); n > 0 && w.hidden[n-1].from == o.from {
		w.hidden = w.hidden[:n-1]
	}
	if oldest := all[0]; !oldest.IsShown(all) && !oldest.Modified.Before(w.since) {
		w.hidden = append(w.hidden, hiddenObject{oldest, o.from, o.to})
	}
}
