package schedule

import "time"

// This file represents wall-clock readings as time.Time values in UTC. UTC never skips or repeats a time, so the
// readings can be compared directly.

// maxOffset is an upper bound on the UTC offset of any time zone. It leaves a wide margin above historical extremes:
// Alaska and Manila had offsets of about 15 hours before they moved to the other side of the date line.
const maxOffset = 26 * time.Hour

// firstShown returns the first instant at which the wall clock in zone shows w or a later time. A later w never gives
// an earlier result, regardless of clock changes.
func firstShown(w time.Time, zone *time.Location) time.Time {
	from := w.Add(-maxOffset)
	for {
		offset, end := offsetAt(from, zone)
		if t := w.Add(-offset); end.IsZero() || t.Before(end) {
			if t.Before(from) {
				return from // the clock has jumped past w
			}
			return t
		}
		from = end
	}
}

// latestShown returns the latest time that the wall clock in zone has shown up to the instant t, in whole seconds. This
// is usually the time shown at t. But just after the clock was set back, it is the time shown before the change.
func latestShown(t time.Time, zone *time.Location) time.Time {
	t = time.Unix(t.Unix(), 0).UTC() // round down to a whole second
	offset, _ := offsetAt(t, zone)
	latest := t.Add(offset)

	for from := t.Add(-2 * maxOffset); ; {
		offset, end := offsetAt(from, zone)
		if end.IsZero() || end.After(t) {
			return latest
		}
		if shown := end.Add(offset - time.Second); shown.After(latest) {
			latest = shown
		}
		from = end
	}
}

// offsetAt returns the UTC offset of zone at t, and the UTC time at which the offset ends. end is zero if the offset never ends.
func offsetAt(t time.Time, zone *time.Location) (offset time.Duration, end time.Time) {
	local := t.In(zone)
	_, seconds := local.Zone()

	_, end = local.ZoneBounds()
	if !end.IsZero() {
		end = end.UTC()
	}
	return time.Duration(seconds) * time.Second, end
}
