package changelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"

	"github.com/etcdha/etcdha/storage/seal"
)

// Verify checks the hash chain and the stored bytes of all segments that exist when it starts. It returns the total
// size of their bodies. It needs no decryption key. It continues after damage, and reports all damage as
// [fail.ErrVerification].
//
// Signatures are checked only after revision base, which should be that of the backup with which signing began.
func (l *Log) Verify(ctx context.Context, base int64) (size int64, _ error) {
	return l.VerifyFrom(ctx, Position{}, base)
}

// VerifyFrom is like Verify, but starts at the given position.
func (l *Log) VerifyFrom(ctx context.Context, from Position, base int64) (size int64, _ error) {
	var found []error

	// Each iteration verifies consecutive segments until it reaches a gap in the revisions, the end of the log, a damaged
	// segment, or segments that a prune has just deleted.
	for next, last := from.Number, int64(math.MaxInt64); ; {
		index, err := l.Index(ctx)
		if err != nil {
			return size, errors.Join(append(found, err)...)
		}

		last = min(last, index.End.Number)
		i := slices.IndexFunc(index.Spans, func(s Span) bool { return s.objects[len(s.objects)-1].to >= next })
		if i < 0 || next > last {
			return size, errors.Join(append(found, index.Damage)...)
		}

		objects := index.Spans[i].objects
		next = max(next, objects[0].from)
		err = l.walk(ctx, Position{Number: next}, func(_ *object, h *Header, sealed io.Reader) error {
			if h.Number > min(last, objects[len(objects)-1].to) {
				return errStop
			}

			next = h.Number + 1
			size += h.Stored.Size
			if err := h.copyBody(io.Discard, sealed); err != nil || h.Last <= base {
				return err
			}
			return l.checkSignature(h)
		})
		if damage, ok := errors.AsType[*damageError](err); ok {
			o, _ := parseName(path.Base(damage.key))
			next = o.to + 1
			if fmt.Sprint(index.Damage) != damage.Error() {
				found = append(found, damage)
			}
		} else if err != nil && !errors.Is(err, errStop) {
			return size, errors.Join(append(found, err)...)
		}
	}
}

// IsUnsignedAfter reports whether the segment with the first change after a revision lacks a required signature. It returns false
// if that segment cannot be read.
func (l *Log) IsUnsignedAfter(ctx context.Context, s Span, revision int64) bool {
	if len(l.VerifyKeys) == 0 {
		return false
	}

	err := l.walk(ctx, s.Position(revision), func(_ *object, h *Header, _ io.Reader) error {
		if h.Last <= revision {
			return nil
		}
		return cmp.Or(l.checkSignature(h), errStop)
	})
	return errors.Is(err, ErrUnsigned)
}

// copyBody copies the sealed body of a segment to w, and compares it with the header.
func (h *Header) copyBody(w io.Writer, sealed io.Reader) error {
	meter := seal.NewMeter()
	if _, err := io.Copy(io.MultiWriter(w, meter), sealed); err != nil {
		return err
	}
	return h.checkStored(meter.Sum())
}
