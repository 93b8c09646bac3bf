package changelog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// Index describes which revisions a log contains.
type Index struct {
	Spans []Span // oldest first

	// End is the header of the newest segment. If the header is unreadable, only End.Number is set. End is zero for an empty log.
	End Header

	// Damage is a [fail.ErrVerification] that describes the newest damaged part of the log, or nil if no damage was found.
	Damage error
}

// Span is a part of a log in which no revision is missing.
type Span struct {
	First, Last  int64 // first and last revision
	Since, Until time.Time
	Complete     time.Time // see [Header.CompleteAt]
	Size         int64     // size in the store, in bytes

	// Damage is a [fail.ErrVerification] if the span ends because the next segment is damaged or missing.
	Damage error

	objects []*object
}

// Continues reports whether the span can be replayed on top of the given revision without a gap.
func (s Span) Continues(revision int64) bool { return s.First-1 <= revision && revision <= s.Last }

// Position returns the position from which to read the given revision and all later revisions of the span.
func (s Span) Position(revision int64) Position {
	return Position{Number: s.objectOf(revision).from, revision: revision}
}

// objectOf returns the first object that contains the given revision, which must be in the span.
func (s Span) objectOf(revision int64) *object {
	i := slices.IndexFunc(s.objects, func(o *object) bool { return o.Last >= revision })
	return s.objects[max(i, 0)]
}

// NotBefore returns a lower bound for the time at which the capture received the given revision of the span.
func (s Span) NotBefore(revision int64) time.Time { return s.objectOf(revision).Since }

// Signed returns the last revision that can be reached from the given revision through validly signed segments. If a
// segment lacks a valid signature, Signed also returns that segment's error. Only unmerged segments are checked.
func (s Span) Signed(from int64) (until int64, _ error) {
	for _, o := range s.objects {
		if o.unsigned != nil && o.Last > from {
			return max(from, o.First-1), o.unsigned
		}
	}
	return s.Last, nil
}

// Bytes returns the stored size of the objects that hold the revisions in the range (from, to].
func (s Span) Bytes(from, to int64) (size int64) {
	for _, o := range s.objects {
		if o.Last > from && o.First <= to {
			size += o.Size
		}
	}
	return size
}

// parallelReads is the number of objects that are read concurrently, to hide the latency of a remote store.
const parallelReads = 8

// attempts is the maximum number of times that a log is listed when a concurrent merge keeps replacing its objects.
const attempts = 4

// Index lists the log, and reads the headers of the segments that were not merged yet. It does not check their bodies.
func (l *Log) Index(ctx context.Context) (*Index, error) {
	var missing []int64
	for attempt := 1; ; attempt++ {
		objects, err := l.objects(ctx)
		if err != nil {
			return nil, err
		}

		// If this listing shows missing segments that the previous listing did not show, list the log again to confirm
		// them. A listing is not atomic, so during a merge it can miss both the original objects and the merged object that
		// replaces them.
		before := missing
		missing = gaps(objects)
		if !slices.Equal(missing, before) && attempt < attempts {
			continue
		}

		index, err := l.describe(ctx, objects)
		if !errors.Is(err, storage.ErrNotExist) || attempt == attempts {
			return index, err
		}
	}
}

// LastRevision returns the revision at which the log ends, or 0 if it is unknown. Unlike [Log.Index], it reads at most
// one header.
func (l *Log) LastRevision(ctx context.Context) (int64, error) {
	objects, err := l.objects(ctx)
	if err != nil || len(objects) == 0 {
		return 0, err
	}

	index, err := l.describe(ctx, objects[len(objects)-1:])
	if err != nil {
		return 0, err
	}
	return index.End.Last, nil
}

// gaps returns the first number of each run of missing segments.
func gaps(objects []*object) (missing []int64) {
	for i := 1; i < len(objects); i++ {
		if next := objects[i-1].to + 1; objects[i].from > next {
			missing = append(missing, next)
		}
	}
	return missing
}

// describe builds the index for the listed objects. It reads the headers of unmerged segments, and groups all objects into spans.
func (l *Log) describe(ctx context.Context, objects []*object) (*Index, error) {
	index := new(Index)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	if n := len(objects); n > 0 {
		index.End.Number = objects[n-1].to
	}

	for i, o := range objects {
		o.Damage = l.damaged[o.key]
		if o.merged || o.Damage != nil {
			continue
		}

		group.Go(func() (err error) {
			defer fail.Catch(&err)
			h, err := l.firstHeader(ctx, o)
			switch {
			case errors.Is(err, fail.ErrVerification):
				o.Damage = err
			case err != nil:
				return err
			case i == len(objects)-1:
				index.End = *h
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}

	index.Spans, index.Damage = l.join(objects)
	return index, nil
}

// firstHeader returns the header of an unmerged segment, and copies its revisions and times to o.
func (l *Log) firstHeader(ctx context.Context, o *object) (*Header, error) {
	known, ok := l.Cache.get(o)
	h := &known.header
	if !ok {
		err := l.scan(ctx, l.head(ctx, o), func(_ *object, first *Header, _ io.Reader) error {
			h = first
			if h.Number != o.from {
				return fail.Verificationf("it has segment %d", h.Number)
			}
			return errStop
		})
		if !errors.Is(err, errStop) {
			return nil, err
		}
		l.Cache.add(*h, nil)
	}

	o.First = h.First
	o.Last = h.Last
	o.Since = h.Since
	o.Until = h.Until
	o.unsigned = l.checkSignature(h)
	if o.unsigned == nil {
		o.Complete = h.CompleteAt()
	}

	return h, nil
}

// headSize is the number of bytes that are downloaded to read a segment's header. It is twice the size of a signed header.
const headSize = 2 << 10

// head downloads only the start of o, which avoids paying for the transfer of the body. It returns a copy of o with
// that partial content, or o itself if a partial download is unnecessary or fails.
func (l *Log) head(ctx context.Context, o *object) *object {
	const headerLines = 2
	store, ok := l.Store.(storage.Ranger)
	if !ok || o.Size <= headSize {
		return o
	}

	head := *o
	head.content = make([]byte, headSize)
	if err := store.ReadRange(ctx, o.key, head.content, 0); err != nil || bytes.Count(head.content, []byte("\n")) < headerLines {
		return o
	}

	return &head
}

// join groups objects into spans of consecutive revisions. It also returns the newest damage, if any.
func (l *Log) join(objects []*object) (spans []Span, newest error) {
	var open *Span // the span being extended; nil after damage
	for i, o := range objects {
		damage := o.Damage
		if i > 0 && o.from > objects[i-1].to+1 {
			damage = fail.Verificationf("%s is missing in %s", l.formatRange(objects[i-1].to+1, o.from-1), l.Store)
		}
		newest = cmp.Or(damage, newest)
		if open != nil && damage != nil {
			open.Damage = damage
			open = nil
		}

		if o.Damage != nil {
			continue
		}

		// Start a new span if revisions are missing between the previous object and o. Two merges can produce objects that
		// share segments. Such an overlap is not a gap, so these objects stay in one span.
		if open == nil || o.First != open.Last+1 && o.from > objects[i-1].to {
			spans = append(spans, Span{First: o.First, Since: o.Since})
			open = &spans[len(spans)-1]
		}

		open.Last = o.Last
		open.Until = o.Until
		open.Size += o.Size
		open.objects = append(open.objects, o)
		open.Complete = cmp.Or(o.Complete, open.Complete)
	}

	return spans, newest
}

// formatRange formats a range of segment numbers for an error message.
func (l *Log) formatRange(from, to int64) string {
	if from == to {
		return l.key(from)
	}
	return fmt.Sprintf("%s to "+singleName, l.key(from), to)
}
