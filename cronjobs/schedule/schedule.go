// Package schedule computes the slots of a job, which are the times at which the job is scheduled. It never reads the clock.
//
// It uses robfig/cron, with two differences:
//
//   - A daily job runs exactly once on a day when the clocks change. If its time is skipped, it runs right after the gap.
//     If its time is repeated, it runs at the first occurrence.
//   - "@every" intervals are measured from a fixed time, so that all daemons agree on the slots.
//
// Slots are whole seconds in UTC, and are strictly increasing.
package schedule

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
	"time"

	"github.com/robfig/cron/v3"
)

// Schedule defines the slots of a job, which are its scheduled times. The zero value has no slots. Two schedules that
// are parsed from the same text and time zone are equal according to reflect.DeepEqual.
type Schedule struct {
	fields cron.SpecSchedule // evaluated in UTC, so that clock changes do not affect it
	zone   *time.Location    // time zone of the cron fields; nil for @every
	every  time.Duration     // interval of @every in whole seconds; 0 for a cron schedule
}

// IsZero reports whether s is the zero value, which has no slots.
func (s Schedule) IsZero() bool { return s.zone == nil && s.every == 0 }

// Zone returns the time zone of the schedule, or nil for @every, which has none.
func (s Schedule) Zone() *time.Location { return s.zone }

// maxAge is how far back [Schedule.Latest] searches: a year, plus a margin for clock changes.
const maxAge = 367 * 24 * time.Hour

// Next returns the first slot after t, or the zero time if there is none within five years.
//
// If the schedule is limited to certain hours, each matching time has one slot per day, even when the clocks change. On
// a day that skips 02:30, the slot is at 03:00. On a day that repeats 02:30, only the first 02:30 is a slot.
//
// If the schedule matches every hour, a slot occurs whenever the wall clock shows a matching time. An hourly job
// therefore runs once in every elapsed hour.
func (s Schedule) Next(t time.Time) time.Time {
	switch {
	case s.every > 0:
		step := int64(s.every / time.Second)
		return time.Unix((floor(t.Unix(), step)+1)*step, 0).UTC()
	case s.zone == nil:
		return time.Time{}
	case s.fields.Hour&everyHour == everyHour:
		return s.nextShown(t)
	}

	w := s.fields.Next(latestShown(t, s.zone))
	if w.IsZero() {
		return w
	}
	return firstShown(w, s.zone)
}

// everyHour is the bit mask of a cron hour field that matches all 24 hours.
const everyHour = 1<<24 - 1

// nextShown returns the first instant after t at which the wall clock matches the cron fields.
func (s Schedule) nextShown(t time.Time) time.Time {
	limit := t.AddDate(5, 0, 0)
	for from := t; from.Before(limit); {
		offset, end := offsetAt(from, s.zone)
		after := from
		if from.After(t) {
			// from is the instant of a clock change, and may itself be a scheduled time. Start the search just before it.
			after = from.Add(-time.Nanosecond)
		}

		w := s.fields.Next(after.UTC().Add(offset))
		if w.IsZero() {
			break
		}
		if slot := w.Add(-offset); end.IsZero() || slot.Before(end) {
			return slot
		}
		from = end
	}

	return time.Time{}
}

// Latest returns the last scheduled time at or before t, or the zero time if there is none in the year before t.
func (s Schedule) Latest(t time.Time) time.Time {
	if s.IsZero() {
		return time.Time{}
	}

	// Double the search range until it contains a scheduled time.
	back := time.Second
	for s.hasNoSlot(t.Add(-back), t) {
		if back >= maxAge {
			return time.Time{}
		}
		back = min(2*back, maxAge)
	}

	// Narrow the range by binary search, which works because Next is monotonic. The invariant is Next(low) <= t < Next(high).
	low, high := t.Add(-back), t
	for high.Sub(low) > time.Second {
		middle := low.Add(high.Sub(low) / 2)
		if s.hasNoSlot(middle, t) {
			high = middle
		} else {
			low = middle
		}
	}

	return s.Next(low)
}

// hasNoSlot reports whether the interval (from, t] contains no slot.
func (s Schedule) hasNoSlot(from, t time.Time) bool {
	next := s.Next(from)
	return next.IsZero() || next.After(t)
}

// Between returns the number of scheduled times strictly between a and b. It stops counting at limit.
func (s Schedule) Between(a, b time.Time, limit int) int {
	n := 0
	for n < limit {
		a = s.Next(a)
		if a.IsZero() || !a.Before(b) {
			break
		}
		n++
	}
	return n
}

// Interval returns the shortest interval between two consecutive scheduled times, ignoring clock changes. It returns 0 if
// the schedule fires fewer than two times within five years.
//
// Interval examines only a fixed number of scheduled times, from a fixed start date. That number is large enough to
// include the step from one minute to the next, or from one hour to the next.
func (s Schedule) Interval() time.Duration {
	if s.every > 0 || s.zone == nil {
		return s.every
	}

	const samples = 64
	start := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	var shortest time.Duration
	last := s.fields.Next(start.Add(-time.Second))

	for range samples {
		next := s.fields.Next(last)
		if last.IsZero() || next.IsZero() || next.Sub(start) > 6*maxAge {
			break
		}
		if gap := next.Sub(last); shortest == 0 || gap < shortest {
			shortest = gap
		}
		last = next
	}
	return shortest
}

// Jitter derives a delay in the range [0, limit) from key. The same key always gives the same delay. Different keys
// spread out jobs that share a schedule.
func Jitter(limit time.Duration, key string) time.Duration {
	if limit <= 0 {
		return 0
	}

	sum := sha256.Sum256([]byte(key))
	high, _ := bits.Mul64(binary.BigEndian.Uint64(sum[:]), uint64(limit))
	return time.Duration(high)
}

// floor returns a/b, rounded down.
func floor(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
