// Package duration parses and formats durations with units that package time does not support, such as days and weeks.
package duration

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// Day always has 24 hours, even if the clock changes for summer time.
const Day = 24 * time.Hour

// A Unit is a unit of time, such as "d" for 24 hours.
type Unit struct {
	Letter byte
	Length time.Duration
}

// Units of a duration.
var (
	Weeks = Unit{'w', 7 * Day}
	Days  = Unit{'d', Day}
	Hours = Unit{'h', time.Hour}
)

// ErrTooLong is returned for a duration of more than about 292 years.
var ErrTooLong = errors.New("too long")

var errInvalid = errors.New("invalid duration")

// Parse parses weeks and days, followed by what [time.ParseDuration] accepts, as in 1w, 1d12h, 90m or 1h30m.
func Parse(text string) (time.Duration, error) {
	total, rest, err := Cut(text, Weeks, Days)
	if err != nil || rest == "" && text != "" {
		return total, err
	}

	d, err := time.ParseDuration(rest)
	signed := strings.HasPrefix(rest, "-") || strings.HasPrefix(rest, "+")
	if err != nil || signed || d > math.MaxInt64-total {
		return 0, errInvalid
	}
	return total + d, nil
}

// Format formats a duration as [Parse] accepts it, with days and without trailing zero units, as in 14d, 1d12h or 1h30m.
func Format(d time.Duration) string {
	var days string
	if d >= Day {
		days = strconv.Itoa(int(d/Day)) + "d"
		d %= Day
	}

	switch {
	case d == 0:
		return cmp.Or(days, "0s")
	case d%time.Hour == 0:
		return days + strings.TrimSuffix(d.String(), "0m0s")
	case d%time.Minute == 0:
		return days + strings.TrimSuffix(d.String(), "0s")
	}
	return days + d.String()
}

// Cut parses the start of a text as whole numbers with units, such as "1w2d", and returns their sum and the remaining
// text. Each unit may appear at most once, in the order of the arguments.
func Cut(text string, units ...Unit) (total time.Duration, rest string, err error) {
	text = shorten(text)
	for _, u := range units {
		digits := len(text) - len(strings.TrimLeft(text, "0123456789"))
		if digits == 0 || digits == len(text) || text[digits] != u.Letter {
			continue
		}

		n, err := strconv.ParseInt(text[:digits], 10, 64)
		if err != nil || n > int64((math.MaxInt64-total)/u.Length) {
			return 0, text, ErrTooLong
		}
		total += time.Duration(n) * u.Length
		text = text[digits+1:]
	}
	return total, text, nil
}
