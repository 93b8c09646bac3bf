package status

import (
	"time"

	"github.com/dustin/go-humanize/english"
)

// day is always 24 hours long, because all times are in UTC.
const day = 24 * time.Hour

// Age formats a duration in words, such as "3 hours", and rounds down. To keep the rounding error small, it uses minutes
// for durations from one minute up to two hours, and hours up to two days.
func Age(d time.Duration) string {
	length, name := unit(d)
	return english.Plural(int(d/length), name, "")
}

// AgeRoundedUp is like [Age], but rounds up. Use it for a period of lost data, which must not look shorter than it is.
func AgeRoundedUp(d time.Duration) string {
	length, _ := unit(d)
	return Age((d + length - 1).Truncate(length))
}

func unit(d time.Duration) (length time.Duration, name string) {
	switch {
	case d >= 2*day:
		return day, "day"
	case d >= 2*time.Hour:
		return time.Hour, "hour"
	case d >= time.Minute:
		return time.Minute, "minute"
	}
	return time.Second, "second"
}

// Relative returns in words how far t is from now, such as "2 hours ago".
func Relative(t, now time.Time) string {
	if t.After(now) {
		return "in " + Age(t.Sub(now))
	}
	return Age(now.Sub(t)) + " ago"
}

// Date formats a time in UTC, to the minute.
func Date(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") }
