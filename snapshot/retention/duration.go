package retention

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
)

// ParseDuration parses how long to keep backups: whole weeks, days and hours in that
// order, each at most once, as in 2w, 14d, 36h or 1d12h. A day is always 24 hours,
// regardless of daylight saving time. 0 needs no unit.
//
// It refuses months and years, because their lengths differ; use Monthly and Yearly. It
// also refuses m, which means minutes in some tools and months in others: a wrong guess
// would remove half a year of backups.
func ParseDuration(s string) (time.Duration, error) {
	if s == "0" {
		return 0, nil
	}

	total, rest, err := duration.Cut(s, duration.Weeks, duration.Days, duration.Hours)
	if err != nil {
		return 0, fmt.Errorf("duration %q is too long", s)
	}
	if s == "" || rest != "" {
		return 0, fmt.Errorf("duration %q: %w", s, errForm)
	}
	return total, nil
}

var errForm = errors.New(
	"use weeks, days and hours, as in 2w, 14d or 1d12h; months and years are not supported, because their length varies")
