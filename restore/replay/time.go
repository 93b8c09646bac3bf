package replay

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// AtTime returns the moment of the newest revision that is known to have been written by the given time.
//
// It returns nil if the change log does not cover the time. It also returns nil if no changes were being recorded at that
// time, but the revision history inside a backup covers it.
//
// If the clock of the log's writer was set back, the time may occur more than once. AtTime chooses the first occurrence
// at which changes were being recorded.
func (h *History) AtTime(ctx context.Context, at time.Time) (*Moment, error) {
	inBackup := slices.ContainsFunc(h.backups, func(b *snapshot.Backup) bool { return !at.Before(b.Period().Since) && !at.After(b.Started) })
	readings, damage, err := h.readingsAt(ctx, at)
	if err != nil {
		return nil, err
	}

	i := slices.IndexFunc(readings, func(r changelog.Reading) bool { return r.Late.IsZero() })
	switch {
	case i < 0 && inBackup:
		return nil, nil
	case len(readings) == 0:
		return nil, damage
	}

	chosen := readings[max(i, 0)]
	m := h.At(chosen.Revision)
	if !chosen.Late.IsZero() {
		// Damage after the first late revisions only limits how far the log can be replayed.
		end, err := h.log.EndOfDelay(ctx, m.span, m.Revision)
		if end > m.Revision {
			m.Uncaptured = chosen.Late
			m.CaughtUp = end
		} else if err != nil {
			return nil, err
		}
	}

	for _, r := range readings {
		if r.Revision != chosen.Revision {
			m.Others = append(m.Others, r.Revision)
		}
	}
	return m, nil
}

// readingsAt looks up the revisions that the log shows for a time, in all spans that can be replayed onto a backup. If
// the last of these spans ends early because the log is damaged, the second result describes the damage.
func (h *History) readingsAt(ctx context.Context, at time.Time) (all []changelog.Reading, damage, _ error) {
	for _, s := range h.spans {
		bases := h.bases(s, s.Last)
		for len(bases) > 1 && h.dateOf(bases[len(bases)-1]).IsZero() && at.Before(bases[len(bases)-1].Started) {
			// The oldest backup determines from which time on this part of the log can be restored. This backup's date is in
			// the future, so use the next backup instead.
			bases = bases[:len(bases)-1]
		}
		if len(bases) == 0 || at.Before(bases[len(bases)-1].Started) {
			continue
		}

		readings, err := h.log.ReadingsAt(ctx, s, at)
		for _, r := range readings {
			r.Revision = max(r.Revision, revisionOf(bases[len(bases)-1]))

			// If changes were not being recorded at the requested time, the log's revision may be outdated. A backup that
			// had finished by that time may show a newer revision.
			i := slices.IndexFunc(bases, func(b *snapshot.Backup) bool { return !b.Finished.After(at) })
			if i >= 0 && !r.Late.IsZero() && len(readings) == 1 {
				r.Revision = max(r.Revision, revisionOf(bases[i]))
			}
			all = append(all, r)
		}
		if errors.Is(err, fail.ErrVerification) {
			err = fail.WithHint(err, provenHint, all[len(all)-1].Revision)
		}
		if err != nil {
			return nil, nil, err
		}

		damage = fail.WithHint(s.Damage, provenHint, s.Last)
	}

	return all, damage, nil
}

// Spans returns the parts of the log that have changes since the given time, oldest first.
func (h *History) Spans(since time.Time) []changelog.Span {
	return slices.DeleteFunc(slices.Clone(h.spans), func(s changelog.Span) bool { return !s.Reaches(since) })
}

// ForEachChange calls fn for each record of a span, starting at approximately the given time. It needs no backup. fn
// also receives the earliest and the latest time at which the record may have been written. The earliest time is zero
// if unknown.
func (h *History) ForEachChange(
	ctx context.Context, s changelog.Span, since time.Time, fn func(r dbfile.Record, from, to time.Time) error,
) error {
	before := s.First - 1
	// Ignore the error. If it matters, reading the log below fails too.
	if readings, _ := h.log.ReadingsAt(ctx, s, since); len(readings) > 0 {
		before = readings[0].Revision
	}
	if before >= s.Last {
		return nil
	}

	var complete time.Time
	err := h.log.Read(ctx, s.Position(before), func(segment *changelog.Segment) error {
		err := segment.ForEach(func(r changelog.Record) error {
			if segment.Late {
				return fn(r.Parsed, complete, r.Received)
			}
			return fn(r.Parsed, r.Received, r.Received)
		})

		complete = cmp.Or(segment.CompleteAt(), complete)
		before = segment.Last
		if err == nil && before >= s.Last {
			return errReached
		}
		return err
	})
	if errors.Is(err, errReached) {
		return nil
	}
	if err != nil {
		return err
	}

	return holeError(before+1, s.Last)
}
