package page

import (
	"slices"
	"time"
)

const day = 24 * time.Hour

// axis is the period of time that a chart shows, from left to right.
type axis struct{ from, to time.Time }

// tick is a labelled time below an axis.
type tick struct {
	X      percent
	Text   string
	Anchor string // SVG text-anchor that keeps the label inside the chart
	Odd    bool   // the label is hidden on narrow screens
}

func (a axis) has(t time.Time) bool { return !t.Before(a.from) && !t.After(a.to) }

func (a axis) x(t time.Time) percent {
	return percent(100 * float64(t.Sub(a.from)) / float64(a.to.Sub(a.from)))
}

// ticks returns at most nine ticks, at round times in UTC.
func (a axis) ticks() []tick {
	const most = 9
	format := "2 Jan"
	next := a.stepper(most)
	if a.to.Sub(a.from) <= 4*day {
		format = "15:04"
	}

	var ticks []tick
	for t := next(a.from); !t.After(a.to); t = next(t) {
		text := t.Format(format)
		if format == "15:04" && t.Equal(t.Truncate(day)) {
			text = t.Format("2 Jan")
		}

		x := a.x(t)
		anchor := "middle"
		switch {
		case x < 4:
			anchor = "start"
		case x > 96:
			anchor = "end"
		}
		ticks = append(ticks, tick{X: x, Text: text, Anchor: anchor})
	}

	for i := range ticks {
		ticks[i].Odd = len(ticks) > 5 && (len(ticks)-i)%2 == 0
	}
	return ticks
}

// stepper returns a function that gives the next tick after a time. It picks the smallest step, in minutes, hours, days or
// months, that keeps the number of ticks within the given limit.
func (a axis) stepper(most int) func(time.Time) time.Time {
	for _, step := range []time.Duration{
		time.Minute, 5 * time.Minute, 15 * time.Minute, 30 * time.Minute,
		time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day, 2 * day, 7 * day, 14 * day,
	} {
		if a.to.Sub(a.from) < time.Duration(most)*step {
			return func(t time.Time) time.Time { return t.UTC().Truncate(step).Add(step) }
		}
	}

	months := 1
	for a.to.Sub(a.from) >= time.Duration(most*months)*28*day {
		months *= 2
	}
	return func(t time.Time) time.Time {
		t = t.UTC()
		return time.Date(t.Year(), t.Month()+time.Month(months), 1, 0, 0, 0, 0, time.UTC)
	}
}

// span is a period that the user can choose.
type span struct {
	Key, Text string
	length    time.Duration // 0 means all backups
	Chosen    bool
}

// spans returns the periods that the user can choose from, and the axis for the chosen period. The rows must be sorted
// newest first.
//
// If the request names no period, spans chooses the shortest period with enough backups to show their usual interval. It never
// chooses a period that begins before the oldest backup, so the backups of a new cluster fill the axis.
func spans(rows []backupRow, now time.Time, requested string) ([]span, axis) {
	const minBackups = 20
	all := []span{
		{Key: "2d", Text: "2 days", length: 2 * day},
		{Key: "2w", Text: "2 weeks", length: 14 * day},
		{Key: "3m", Text: "3 months", length: 91 * day},
		{Key: "all", Text: "all"},
	}

	oldest := now.Add(-time.Minute) // an axis of a minute has at least one tick
	if len(rows) > 0 && rows[len(rows)-1].Started.t.Before(oldest) {
		oldest = rows[len(rows)-1].Started.t
	}

	chosen := slices.IndexFunc(all, func(s span) bool { return s.Key == requested })
	if chosen < 0 {
		chosen = slices.IndexFunc(all, func(s span) bool {
			hasEnough := len(rows) > minBackups && now.Sub(rows[minBackups].Started.t) <= s.length
			return s.length == 0 || hasEnough && now.Sub(oldest) >= s.length
		})
	}
	all[chosen].Chosen = true

	if length := all[chosen].length; length > 0 {
		return all, axis{now.Add(-length), now}
	}
	return all, axis{oldest, now}
}
