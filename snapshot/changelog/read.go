package changelog

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// Position is the place in a log at which a reader continues.
type Position struct {
	Number   int64  `json:"number"`             // number of the next segment
	Previous string `json:"previous,omitempty"` // hash of the previous segment; "" if unknown

	revision int64 // revision that the reader already has; see [Position.After]
}

// After returns p adjusted for a reader that already has the given revision from a backup. Segments that end before the
// revision are skipped. A segment that ends exactly at the revision is skipped only if the reader's keys cannot verify
// or decrypt it.
func (p Position) After(revision int64) Position {
	p.revision = revision
	return p
}

// errStop is returned by a visitor to end a scan early.
var errStop = errors.New("enough was read")

// Read passes the segments to the callback in order, starting at the given position. It stops after the last segment that
// it found when it listed the store, or earlier if a segment is missing. The caller must check that no revision is missing.
//
// An error from the callback is returned unchanged. Damage is reported as a [fail.ErrVerification] that names the object.
func (l *Log) Read(ctx context.Context, from Position, each func(*Segment) error) error {
	return l.openAll(ctx, from, each, func(ctx context.Context, visit visitor) error { return l.walk(ctx, from, visit) })
}

// Poll is like Read, but reads only a few unmerged segments near the end of the log, without listing the store. If
// there is no new segment, it makes a single request.
func (l *Log) Poll(ctx context.Context, from Position, each func(*Segment) error) error {
	return l.openAll(ctx, from, each, func(ctx context.Context, visit visitor) (err error) {
		for at := from; err == nil && at.Number < from.Number+keptSingle; {
			err = l.walkObject(ctx, &object{key: l.key(at.Number), from: at.Number, to: at.Number}, &at, visit)
		}
		if errors.Is(err, storage.ErrNotExist) {
			return nil
		}
		return err
	})
}

// visitor is called for each segment of a walk. The sealed body has not been verified yet, and the visitor need not read it.
type visitor func(in *object, h *Header, sealed io.Reader) error

// walk visits the segments starting at the given position, and checks their hash chain.
func (l *Log) walk(ctx context.Context, at Position, visit visitor) error {
	for failures := 0; ; {
		objects, err := l.objects(ctx)
		if err != nil || len(objects) == 0 {
			return err
		}

		before := at.Number
		last := objects[len(objects)-1].to
		unread := slices.DeleteFunc(objects, func(o *object) bool { return o.to < before })
		for o := range l.readAhead(ctx, unread) {
			if o.from > at.Number {
				break
			}
			if err = l.walkObject(ctx, o, &at, visit); err != nil {
				break
			}
		}

		switch {
		case err == nil && (at.Number == before || at.Number > last):
			return nil
		case err != nil && !errors.Is(err, storage.ErrNotExist):
			return err
		case at.Number == before:
			// A listed object no longer exists, because a merge has replaced it since the listing.
			failures++
			if failures == attempts {
				return err
			}
		}
	}
}

// walkObject visits the segments of o starting at the given position, and advances the position.
func (l *Log) walkObject(ctx context.Context, o *object, at *Position, visit visitor) error {
	first := at.Number
	err := l.scan(ctx, o, func(_ *object, h *Header, sealed io.Reader) error {
		switch {
		case h.Number < first:
			return nil
		case h.Number != at.Number:
			return fail.Verificationf("found segment %d instead of %d", h.Number, at.Number)
		case h.Previous != at.Previous && h.Previous != "" && at.Previous != "":
			return fail.Verificationf("segment %d contains the wrong hash for the previous segment", h.Number)
		}

		if err := visit(o, h, sealed); err != nil {
			return err
		}

		at.Number = h.Number + 1
		at.Previous = h.hash
		return nil
	})

	if err == nil && at.Number <= o.to {
		err = l.inObject(o.key, fail.Verificationf("it ends before segment %d", at.Number))
	}
	return err
}

// scan visits all segments of one object. An object without segments is reported as damaged.
func (l *Log) scan(ctx context.Context, o *object, visit visitor) error {
	content, err := l.openObject(ctx, o)
	if err != nil {
		return err
	}
	defer content.Close()

	r := bufio.NewReaderSize(content, 64<<10)
	for n := 0; ; n++ {
		h, err := l.readHeader(r)
		if err == io.EOF { //nolint:errorlint // a wrapped one is a failure of the store
			if n > 0 {
				return nil
			}
			err = fail.Verificationf("it is empty")
		}

		if err == nil {
			sealed := io.LimitReader(r, h.Stored.Size)
			if err = visit(o, h, sealed); err == nil {
				_, err = io.Copy(io.Discard, sealed)
			}
		}
		if err != nil {
			return l.inObject(o.key, err)
		}
	}
}

func (l *Log) openObject(ctx context.Context, o *object) (io.ReadCloser, error) {
	content := o.content
	if known, ok := l.Cache.get(o); ok {
		content = known.stored
	}
	if content != nil {
		return io.NopCloser(bytes.NewReader(content)), nil
	}
	return l.Store.Open(ctx, o.key)
}

// damageError is a verification error together with the key of the damaged object.
type damageError struct {
	key string
	error
}

func (e *damageError) Unwrap() error { return e.error }

// inObject wraps a read error with the key of the affected object.
func (l *Log) inObject(key string, err error) error {
	if !errors.Is(err, fail.ErrVerification) {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return &damageError{key, fmt.Errorf("%s in %s is damaged: %w", key, l.Store, err)}
}
