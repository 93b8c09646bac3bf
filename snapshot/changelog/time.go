package changelog

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"
)

// maxJitter is the largest overlap between the times of two segments that is not treated as a backward jump of the clock.
const maxJitter = time.Second

// runs splits the objects of a span wherever the clock went back.
func (s Span) runs() (runs [][]*object) {
	first := 0
	for i := 1; i < len(s.objects); i++ {
		if s.objects[i-1].Until.Sub(s.objects[i].Since) > maxJitter {
			runs = append(runs, s.objects[first:i])
			first = i
		}
	}
	return append(runs, s.objects[first:])
}

// Reaches reports whether any part of the span is dated at or after the given time.
func (s Span) Reaches(at time.Time) bool {
	return slices.ContainsFunc(s.objects, func(o *object) bool { return !o.Until.Before(at) })
}

// Reading is the state of a log at a requested time. Times are measured by the clock of the process that wrote the log.
type Reading struct {
	Revision int64 // highest revision received by the requested time

	// Late is nonzero if Revision may be too low: etcd may have written the next revision before the requested time,
	// although the log's writer received it only afterward. This happens if the writer was stopped or slow, or if its clock
	// jumped forward. Late is then the time at which the delay ended, or to which the clock jumped.
	Late time.Time
}

// ReadingsAt returns which revision the log had reached at the given time. There is normally one result. If the writer's
// clock was set back, and so showed that time more than once during the span, there is one result for each occurrence, in
// order.
//
// There is no result if the span ends before the given time. If the span starts after the given time, the result holds the
// revision that precedes the span.
func (l *Log) ReadingsAt(ctx context.Context, span Span, at time.Time) (readings []Reading, _ error) {
	for n, run := range span.runs() {
		i := slices.IndexFunc(run, func(o *object) bool { return o.Until.After(at) })
		switch last := run[len(run)-1]; {
		case n > 0 && at.Before(run[0].Since):
		case i >= 0:
			r, err := l.readingIn(ctx, run[i], at)
			readings = append(readings, r)
			if err != nil {
				return readings, err
			}
		case at.Equal(last.Until):
			readings = append(readings, Reading{Revision: last.Last})
		}
	}

	return readings, nil
}

// readingIn returns the state of the log at the given time, which must be before the end of o. It reads up to the first
// revision that was received after that time.
func (l *Log) readingIn(ctx context.Context, o *object, at time.Time) (Reading, error) {
	r := Reading{Revision: o.First - 1}
	err := l.walk(ctx, Position{Number: o.from}, func(_ *object, h *Header, sealed io.Reader) error {
		if !h.Until.After(at) && !h.Since.After(at) {
			r.Revision = h.Last
			return nil
		}

		if err := l.checkSignature(h); err != nil {
			return err
		}
		if h.Late {
			r.Late = h.Until
		}
		if h.Since.After(at) {
			return errStop
		}

		s, err := l.open(h, sealed)
		if err != nil {
			return err
		}

		return cmp.Or(s.ForEach(func(record Record) error {
			if record.Received.After(at) {
				return errStop
			}
			r.Revision = record.Revision
			return nil
		}), errStop)
	})
	if errors.Is(err, errStop) {
		err = nil
	}

	return r, err
}

// EndOfDelay returns the last of the revisions that follow the given revision and were received late; see [Header.Late]. It
// returns the given revision if the next one was received in time. After an error, the result is the last such revision
// that was found.
func (l *Log) EndOfDelay(ctx context.Context, span Span, revision int64) (int64, error) {
	if revision >= span.Last {
		return revision, nil
	}

	err := l.walk(ctx, Position{Number: span.objectOf(revision + 1).from}, func(_ *object, h *Header, _ io.Reader) error {
		if h.Last <= revision {
			return nil
		}
		if !h.Late || h.Last > span.Last {
			return errStop
		}
		if err := l.checkSignature(h); err != nil {
			return err
		}

		revision = h.Last
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}

	return revision, err
}
