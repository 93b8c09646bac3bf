package schedule

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
)

const everyPrefix = "@every "

var parser = cron.NewParser(cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)

// cronFields describes the fields of a cron schedule, in order.
var cronFields = []struct {
	name, want string
	parser     cron.Parser // parses only this field
	bits       func(*cron.SpecSchedule) uint64
}{
	{"second", "seconds are 0 to 59", cron.NewParser(cron.Second), func(s *cron.SpecSchedule) uint64 { return s.Second }},
	{"minute", "minutes are 0 to 59", cron.NewParser(cron.Minute), func(s *cron.SpecSchedule) uint64 { return s.Minute }},
	{"hour", "hours are 0 to 23", cron.NewParser(cron.Hour), func(s *cron.SpecSchedule) uint64 { return s.Hour }},
	{"day of the month", "days of the month are 1 to 31", cron.NewParser(cron.Dom), func(s *cron.SpecSchedule) uint64 { return s.Dom }},
	{"month", "months are 1 to 12 or jan to dec", cron.NewParser(cron.Month), func(s *cron.SpecSchedule) uint64 { return s.Month }},
	{"day of the week", "days of the week are 0 to 6 or sun to sat, and Sunday is 0",
		cron.NewParser(cron.Dow), func(s *cron.SpecSchedule) uint64 { return s.Dow }},
}

// Parse parses a schedule in one of these forms:
//
//   - five cron fields
//   - six cron fields, with seconds first
//   - a descriptor such as @daily
//   - @every with a duration of whole seconds (see [ParseDuration])
//
// The fields are interpreted in zone. A schedule that does not fire within five years, such as February 31, is an
// error. All errors carry hints.
func Parse(spec string, zone *time.Location) (Schedule, error) {
	spec = strings.TrimSpace(spec)
	switch {
	case spec == "":
		return Schedule{}, fail.WithHint(errors.New("it is empty"), "%s", formHint)
	case strings.HasPrefix(spec, "TZ="), strings.HasPrefix(spec, "CRON_TZ="):
		return Schedule{}, fail.WithHint(errors.New("a schedule cannot contain a time zone"),
			"remove %s= and set timeZone beside the schedule", strings.SplitN(spec, "=", 2)[0])
	case strings.HasPrefix(spec, everyPrefix):
		return parseEvery(strings.TrimSpace(strings.TrimPrefix(spec, everyPrefix)))
	}

	// Detect a descriptor without its "@", such as "daily".
	if _, err := parser.Parse("@" + spec); err == nil {
		return Schedule{}, fail.WithHint(fmt.Errorf("invalid schedule %q", spec), "write %q", "@"+spec)
	}
	if !strings.HasPrefix(spec, "@") {
		if err := checkFields(strings.Fields(spec)); err != nil {
			return Schedule{}, err
		}
	}

	parsed, err := parser.Parse(spec)
	fields, ok := parsed.(*cron.SpecSchedule)
	if err != nil || !ok {
		return Schedule{}, fail.WithHint(fmt.Errorf("invalid schedule %q", spec), "%s", formHint)
	}

	fields.Location = time.UTC
	s := Schedule{fields: *fields, zone: zone}
	if s.Next(referenceTime).IsZero() {
		return Schedule{},
			fail.WithHint(fmt.Errorf("%q never occurs", spec), "check the day and the month: this date does not occur within five years")
	}
	return s, nil
}

const formHint = `use five fields (minute, hour, day of the month, month, day of the week) such as "30 2 * * *", ` +
	`six fields starting with seconds, @hourly, @daily, @weekly, @monthly, or @every 6h`

// referenceTime is the starting point for checking that a schedule ever fires. Every calendar date occurs within the
// following five years.
var referenceTime = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// checkFields validates each cron field separately, because the cron parser's errors do not name the invalid field. It
// also rejects two mistakes that the parser accepts: a field without a value, and a range that starts with "*" or "?".
func checkFields(fields []string) error {
	names := cronFields
	switch len(fields) {
	case len(cronFields):
	case len(cronFields) - 1:
		names = cronFields[1:]
	default:
		return fail.WithHint(fmt.Errorf("invalid schedule %q", strings.Join(fields, " ")), "%s", formHint)
	}

	for i, p := range names {
		parsed, err := p.parser.Parse(fields[i])
		spec, ok := parsed.(*cron.SpecSchedule)
		hasValues := err == nil && ok && p.bits(spec) != 0
		rangeFromWildcard := strings.Contains(fields[i], "*-") || strings.Contains(fields[i], "?-")
		if !hasValues || rangeFromWildcard {
			return fail.WithHint(fmt.Errorf("its %s is %q", p.name, fields[i]),
				"%s; you can also use *, lists (1,3), ranges (1-5) and steps (*/2)", p.want)
		}
	}
	return nil
}

func parseEvery(text string) (Schedule, error) {
	every, err := ParseDuration(text)
	if err == nil && (every < time.Second || every%time.Second != 0) {
		err = fail.WithHint(fmt.Errorf("%v is not a whole number of seconds", every), "%s", `write for example "@every 90s" or "@every 6h"`)
	}
	if err != nil {
		return Schedule{}, err
	}
	return Schedule{every: every}, nil
}

// ParseDuration is like [time.ParseDuration], but also accepts leading weeks and days, as in 1w or 1d12h. A day always
// has 24 hours. All errors carry hints.
func ParseDuration(text string) (time.Duration, error) {
	d, err := duration.Parse(text)
	switch {
	case errors.Is(err, duration.ErrTooLong):
		err = fail.WithHint(fmt.Errorf("%q is too long", text), "a duration must not exceed 292 years")
	case err != nil:
		err = fail.WithHint(fmt.Errorf("invalid duration %q", text), "use w, d, h, m and s in this order, such as 90s, 5m, 1h30m, 1d or 2w")
	}
	return d, err
}
