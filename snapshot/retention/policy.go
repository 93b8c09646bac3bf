package retention

import (
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
)

// DefaultMoments is how long captured changes stay restorable if a policy does not set [Policy.Moments]. It covers a weekend.
const DefaultMoments = 3 * duration.Day

// Policy determines which backups to keep. A backup is kept if at least one rule selects
// it. Except for Moments, a rule with the value zero selects nothing, never everything.
//
// The calendar rules keep the newest backup of each of the most recent hours, days, ISO
// weeks (from Monday), months and years. Periods without a backup do not count, so that a
// gap does not remove older backups.
type Policy struct {
	Last    int // number of newest backups to keep, regardless of their dates
	Hourly  int // hours to keep; an hour that repeats because the clock is set back counts as two hours
	Daily   int
	Weekly  int
	Monthly int
	Yearly  int

	// Within keeps all backups from a period of this length. The period is measured back from the newest backup that is not
	// an emergency backup and has not failed a check. It is not measured from the current time, so old backups survive if
	// backups stop or the clock is wrong.
	Within time.Duration

	// Moments keeps the cluster restorable to any point in time within a window. The window starts this long before the
	// newest backup that is not an emergency backup and has not failed a check. The window has no end.
	//
	// The rule keeps the fewest backups from which replaying the change log reaches every point in the window, and one
	// that takes over when the window moves on. Without a change log, it keeps every backup in the window.
	//
	// If Moments is zero, [DefaultMoments] applies, but only to captured changes: without a change log, it keeps no backup.
	Moments time.Duration

	// NoMoments turns [DefaultMoments] off.
	NoMoments bool

	// AllBefore keeps every backup and every captured change from before this time. Package snapshot applies it to the
	// change log and to earlier lineages.
	AllBefore time.Time

	// Lineages is how long the backups of an earlier lineage are kept. A lineage is one unbroken history of the cluster,
	// and ends, for example, with a restore. Zero keeps earlier lineages forever.
	//
	// The time is measured by backups, not by the clock. An earlier lineage expires once the newest lineage has a backup
	// that started at least this long after the earlier lineage ended. That backup must not be suspected of data loss, and
	// must have passed a later verification or a test restore.
	//
	// [Plan] ignores this field. Package snapshot applies it.
	Lineages time.Duration

	// Location is the time zone of the calendar rules.
	Location *time.Location
}

// SetMoments sets the period that a user has chosen for [Policy.Moments]. Zero turns the rule off.
func (p *Policy) SetMoments(period time.Duration) {
	p.Moments = period
	p.NoMoments = period == 0
}

// MomentsPeriod returns how long captured changes stay restorable, or zero if the rule is off.
func (p Policy) MomentsPeriod() time.Duration {
	if p.Moments == 0 && !p.NoMoments {
		return DefaultMoments
	}
	return p.Moments
}

// Check refuses a policy with a negative number, without a location, or without
// any rule.
func (p Policy) Check() error {
	hasRule := p.Within > 0 || p.Moments > 0
	for _, r := range p.rules() {
		if r.number < 0 {
			return fmt.Errorf("%s: %d is negative", r.name, r.number)
		}
		hasRule = hasRule || r.number > 0
	}

	switch {
	case p.Within < 0:
		return fmt.Errorf("within: %v is negative", p.Within)
	case p.Moments < 0:
		return fmt.Errorf("moments: %v is negative", p.Moments)
	case p.Lineages < 0:
		return fmt.Errorf("lineages: %v is negative", p.Lineages)
	case !hasRule:
		return errors.New("it has no rule: at least one count or duration must be above zero")
	case p.Location == nil:
		return errors.New("it has no time zone")
	}

	return nil
}

// rule keeps the newest backup of each period.
type rule struct {
	name   string
	number int
	period func(*Decision) string
	reason func(period string) string
}

func (p Policy) rules() []rule {
	return []rule{
		{"last", p.Last, func(d *Decision) string { return d.ID }, func(string) string { return fmt.Sprintf("last %d", p.Last) }},
		// The UTC offset distinguishes the two occurrences of an hour when the clock is set back.
		p.calendar("hourly", p.Hourly, layout("2006-01-02 15:00Z07:00")),
		p.calendar("daily", p.Daily, layout("2006-01-02")),
		p.calendar("weekly", p.Weekly, isoWeek),
		p.calendar("monthly", p.Monthly, layout("2006-01")),
		p.calendar("yearly", p.Yearly, layout("2006")),
	}
}

func (p Policy) calendar(name string, number int, period func(local time.Time) string) rule {
	return rule{
		name:   name,
		number: number,
		period: func(d *Decision) string { return period(d.Started.In(p.Location)) },
		reason: func(period string) string { return name + " " + period },
	}
}

func layout(layout string) func(time.Time) string {
	return func(local time.Time) string { return local.Format(layout) }
}

// isoWeek formats the ISO 8601 week of a time. A week belongs to the year that contains its Thursday.
func isoWeek(local time.Time) string {
	year, week := local.ISOWeek()
	return fmt.Sprintf("%04d-W%02d", year, week)
}
