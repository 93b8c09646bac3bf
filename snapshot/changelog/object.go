package changelog

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// object describes a store object that holds either one segment or several merged segments.
type object struct {
	// Span holds the object's revisions and times. They come from the name of a merged object, or from the header of an
	// unmerged segment.
	Span

	key      string
	from, to int64 // first and last segment number
	merged   bool
	covers   []string // keys of the objects that this object replaces
	content  []byte   // nil unless the object was prefetched
	unsigned error    // signature error of an unmerged segment, if any
}

const (
	singleName = "%012d"
	mergedName = "%012d-%012d-r%d-r%d-%s-%s" // ranges of segment numbers, revisions and times
	timeFormat = "20060102T150405.000Z"
)

// key returns the key of a segment that was not merged.
func (l *Log) key(number int64) string { return l.prefix() + fmt.Sprintf(singleName, number) }

func (o *object) name() string {
	if !o.merged {
		return fmt.Sprintf(singleName, o.from)
	}
	return fmt.Sprintf(mergedName, o.from, o.to, o.First, o.Last, o.Since.UTC().Format(timeFormat), o.Until.UTC().Format(timeFormat))
}

// parseName parses the name of an object in the log. ok is false if the name has any other form.
func parseName(name string) (o *object, ok bool) {
	o = new(object)
	var since, until string
	n, _ := fmt.Sscanf(strings.ReplaceAll(name, "-", " "), "%d %d r%d r%d %s %s", &o.from, &o.to, &o.First, &o.Last, &since, &until)

	o.merged = n > 1
	if o.merged {
		// Errors from time.Parse can be ignored here. The return statement formats o as a name again and compares the
		// result with the input, so it rejects an invalid time.
		o.Since, _ = time.Parse(timeFormat, since)
		o.Until, _ = time.Parse(timeFormat, until)
	} else {
		o.to = o.from
	}

	return o, o.name() == name && 0 < o.from && o.from <= o.to
}

// objects lists the objects of the log in segment order. It omits objects whose segments are all contained in another object.
func (l *Log) objects(ctx context.Context) ([]*object, error) {
	var all []*object
	for listed, err := range l.Store.List(ctx, l.prefix()) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", l.Store, err)
		}
		if o, ok := parseName(strings.TrimPrefix(listed.Key, l.prefix())); ok {
			o.key = listed.Key
			o.Size = listed.Size
			all = append(all, o)
		}
	}

	slices.SortFunc(all, func(a, b *object) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(b.to, a.to), strings.Compare(b.key, a.key))
	})

	var needed []*object
	for _, o := range all {
		if n := len(needed); n > 0 && o.to <= needed[n-1].to {
			needed[n-1].covers = append(needed[n-1].covers, o.key)
		} else {
			needed = append(needed, o)
		}
	}

	l.Cache.trim(needed)
	return needed, nil
}

// Size returns the stored size of the log in bytes. It lists the store once.
func (l *Log) Size(ctx context.Context) (size int64, _ error) {
	objects, err := l.objects(ctx)
	for _, o := range objects {
		size += o.Size
	}
	return size, err
}
