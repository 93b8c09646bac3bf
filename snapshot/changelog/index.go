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

// Index says which revisions a log has.
type Index struct {
	Spans []Span // oldest first
	// End is the header of the newest segment. If that cannot be read, only its Number is set. It is zero for an empty log.
	End Header
	// Damage is the newest [fail.ErrVerification] in the log, or nil.
	Damage error
}

// Span is a part of a log in which no revision is missing.
type Span struct {
	First, Last  int64 // revisions
	Since, Until time.Time
	Complete     time.Time // see [Header.CompleteAt]
	Size         int64     // stored bytes
	// Damage is a [fail.ErrVerification] if the span ends because the next segment is damaged or missing.
	Damage error

	objects []*object
}

// Continues reports whether the span has the changes after a revision, up to its own end.
func (s Span) Continues(revision int64) bool { return s.First-1 <= revision && revision <= s.Last }

// Position returns where to read the span for the records of a revision and all later ones.
func (s Span) Position(revision int64) Position {
	return Position{Number: s.objectOf(revision).from, revision: revision}
}

// objectOf returns the first object that has a revision of the span.
func (s Span) objectOf(revision int64) *object {
	i := slices.IndexFunc(s.objects, func(o *object) bool { return o.Last >= revision })
	return s.objects[max(i, 0)]
}

// NotBefore returns a time at which a revision of the span had not been received yet.
func (s Span) NotBefore(revision int64) time.Time { return s.objectOf(revision).Since }

// Signed returns how far the span leads from a revision before a segment lacks a valid signature, and that error. It knows
// only the segments that were not merged.
func (s Span) Signed(from int64) (until int64, _ error) {
	for _, o := range s.objects {
		if o.unsigned != nil && o.Last > from {
			return max(from, o.First-1), o.unsigned
		}
	}
	return s.Last, nil
}

// Bytes returns the stored size of the objects that lead from one revision to another.
func (s Span) Bytes(from, to int64) (size int64) {
	for _, o := range s.objects {
		if o.Last > from && o.First <= to {
			size += o.Size
		}
	}
	return size
}

// parallelReads hides the round trips of a remote store.
const parallelReads = 8

// attempts is how often a log is listed while a merge replaces its objects.
const attempts = 4

// Index lists the log, and reads the headers of the segments that were not merged yet. It does not check their bodies.
func (l *Log) Index(ctx context.Context) (*Index, error) {
	var missing []int64
	for attempt := 1; ; attempt++ {
		objects, err := l.objects(ctx)
		if err != nil {
			return nil, err
		}
		before := missing
		if missing = gaps(objects); !slices.Equal(missing, before) && attempt < attempts {
			continue // a listing is not atomic: it can miss both the parts and what replaced them
		}
		index, err := l.describe(ctx, objects)
		if !errors.Is(err, storage.ErrNotExist) || attempt == attempts {
			return index, err
		}
	}
}

// LastRevision returns the revision at which the log ends, or 0. Unlike [Log.Index], it reads at most one header.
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

// describe reads the headers of single segments, and joins all objects to spans.
func (l *Log) describe(ctx context.Context, objects []*object) (*Index, error) {
	index := new(Index)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	if n := len(objects); n > 0 {
		index.End.Number = objects[n-1].to
	}
	for i, o := range objects {
		if o.Damage = l.damaged[o.key]; o.merged || o.Damage != nil {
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

// firstHeader reads the header of a single segment, and completes its object.
func (l *Log) firstHeader(ctx context.Context, o *object) (*Header, error) {
	known, ok := l.Cache.get(o)
	h := &known.header
	if !ok {
		err := l.scan(ctx, l.head(ctx, o), func(_ *object, first *Header, _ io.Reader) error {
			if h = first; h.Number != o.from {
				return fail.Verificationf("it has segment %d", h.Number)
			}
			return errEnough
		})
		if !errors.Is(err, errEnough) {
			return nil, err
		}
		l.Cache.add(*h, nil)
	}
	o.First, o.Last, o.Since, o.Until = h.First, h.Last, h.Since, h.Until
	if o.unsigned = l.checkSignature(h); o.unsigned == nil {
		o.Complete = h.CompleteAt()
	}
	return h, nil
}

// headSize is twice the size of a signed header, in bytes.
const headSize = 2 << 10

// head returns o with only its beginning as the content, so that the body is not downloaded and billed. If that fails, it returns o.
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

func (l *Log) join(objects []*object) (spans []Span, newest error) {
	var open *Span // nil after damage
	for i, o := range objects {
		damage := o.Damage
		if i > 0 && o.from > objects[i-1].to+1 {
			damage = fail.Verificationf("%s is missing in %s", l.missing(objects[i-1].to+1, o.from-1), l.Store)
		}
		if newest = cmp.Or(damage, newest); open != nil && damage != nil {
			open.Damage, open = damage, nil
		}
		if o.Damage != nil {
			continue
		}
		if open == nil || o.First != open.Last+1 && o.from > objects[i-1].to { // objects of two merges can overlap
			spans = append(spans, Span{First: o.First, Since: o.Since})
			open = &spans[len(spans)-1]
		}
		open.Last, open.Until, open.Size, open.objects = o.Last, o.Until, open.Size+o.Size, append(open.objects, o)
		open.Complete = cmp.Or(o.Complete, open.Complete)
	}
	return spans, newest
}

// missing names some segments.
func (l *Log) missing(from, to int64) string {
	if from == to {
		return l.key(from)
	}
	return fmt.Sprintf("%s to "+singleName, l.key(from), to)
}
