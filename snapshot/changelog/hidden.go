package changelog

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Hidden finds the log's objects that were written since the given time, and later deleted or overwritten. It returns
// the oldest version of each object. Objects that a merge has replaced are omitted.
func (l *Log) Hidden(ctx context.Context, v storage.Versioner, since time.Time) ([]storage.Version, error) {
	current, err := l.objects(ctx)
	if err != nil {
		return nil, err
	}

	// Skip the merged objects that end before the time given in since. The search of object versions starts after their
	// last segment.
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

	// List the log's current objects again. A merge may have run during the search of object versions above. A listing is
	// not atomic, so that search may have missed the object that the merge created.
	if current, err = l.objects(ctx); err != nil {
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

// versionWalk searches the object versions of a log for hidden objects. Nearly all versions belong to segments that a
// merge has deleted.
type versionWalk struct {
	*Log
	since   time.Time
	covered int64 // highest segment number in the objects seen so far
	canSkip bool  // false if the store ignores the start key of a listing
	hidden  []hiddenObject
}

type hiddenObject struct {
	storage.Version
	from, to int64
}

// worthSkipping decides when a listing of object versions jumps over segments that a merge has deleted. If more than this
// many such segments lie ahead, starting a new listing after them is cheaper than paging through them. The value is the
// number of deleted segments that fill one page of a listing.
const worthSkipping = 500

// walk lists the versions of the log's objects, starting after segment number w.covered. When it finds a large merged
// object, it stops early, so that it need not list the many deleted segments that this object has replaced. It then returns
// true, and the caller must call walk again to continue after those segments.
func (w *versionWalk) walk(ctx context.Context, v storage.Versioner) (more bool, _ error) {
	start := w.covered
	after := ""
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

// add advances w.covered to the end of o, and records o if its oldest version is hidden.
func (w *versionWalk) add(o *object, all []storage.Version) {
	w.covered = o.to
	if n := len(w.hidden); n > 0 && w.hidden[n-1].from == o.from {
		w.hidden = w.hidden[:n-1]
	}
	if oldest := all[0]; !oldest.IsShown(all) && !oldest.Modified.Before(w.since) {
		w.hidden = append(w.hidden, hiddenObject{oldest, o.from, o.to})
	}
}
