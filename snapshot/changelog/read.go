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

// Position is where a reader goes on.
type Position struct {
	Number   int64  `json:"number"`             // of the next segment
	Previous string `json:"previous,omitempty"` // hash of the one before it; "" if that was not read

	revision int64 // see After
}

// After returns the position for a reader that has a revision from a backup. It does not get the segments that end before
// that revision. Those that end at it may have other keys than the backup, and are then skipped as well.
func (p Position) After(revision int64) Position {
	p.revision = revision
	return p
}

// errEnough ends a scan.
var errEnough = errors.New("enough was read")

// Read calls each for the segments from a position on, to the end of a listing or to a missing one. It returns an error of each
// unchanged. Damage is [fail.ErrVerification], and names the object. The caller checks that no revision is missing.
func (l *Log) Read(ctx context.Context, from Position, each func(*Segment) error) error {
	return l.openAll(ctx, from, each, func(ctx context.Context, visit visitor) error { return l.walk(ctx, from, visit) })
}

// Poll is Read for a few segments near the end, where nothing is merged yet. Without new segments, it takes one request.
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

// visitor gets a segment whose body was not checked yet. It need not read the body.
type visitor func(in *object, h *Header, sealed io.Reader) error

// walk visits the segments from a position on, and checks their chain.
func (l *Log) walk(ctx context.Context, at Position, visit visitor) error {
	for failures := 0; ; {
		objects, err := l.objects(ctx)
		if err != nil || len(objects) == 0 {
			return err
		}
		before, last := at.Number, objects[len(objects)-1].to
		for o := range l.readAhead(ctx, slices.DeleteFunc(objects, func(o *object) bool { return o.to < before })) {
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
		case at.Number == before: // the object was merged after the listing
			if failures++; failures == attempts {
				return err
			}
		}
	}
}

// walkObject visits the segments of an object from a position on, and moves the position.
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
		at.Number, at.Previous = h.Number+1, h.hash
		return nil
	})
	if err == nil && at.Number <= o.to {
		err = l.inObject(o.key, fail.Verificationf("it ends before segment %d", at.Number))
	}
	return err
}

// scan visits the segments of one object. It has at least one.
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

// damageError is damage in an object.
type damageError struct {
	key string
	error
}

func (e *damageError) Unwrap() error { return e.error }

// inObject adds the key of an object to an error of reading it.
func (l *Log) inObject(key string, err error) error {
	if !errors.Is(err, fail.ErrVerification) {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return &damageError{key, fmt.Errorf("%s in %s is damaged: %w", key, l.Store, err)}
}
