package config

import (
	"slices"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/snapshot/retention"
)

// KeepIn returns the retention policy for the cluster's backups in the named store.
//
// A store's own policy replaces the cluster's policy entirely. If the two were merged, a store that should keep fewer
// backups would have to set each inherited rule to 0. KeepAllBefore applies in every store.
func (c *Cluster) KeepIn(store string) retention.Policy {
	policy := c.Keep
	for _, s := range c.Stores {
		if s.Name == store && s.hasKeep() {
			policy = s.Keep
		}
	}

	policy.AllBefore = c.KeepAllBefore
	return policy
}

func (s Store) hasKeep() bool { return s.Keep != retention.Policy{} }

func keepShape(p *retention.Policy) *shape {
	p.Location = time.UTC
	return &shape{"keep", []key{
		number("last", &p.Last), number("hourly", &p.Hourly), number("daily", &p.Daily),
		number("weekly", &p.Weekly), number("monthly", &p.Monthly), number("yearly", &p.Yearly),
		keepDuration("within", &p.Within), keepMoments(p), keepDuration("lineages", &p.Lineages),
		zone("timeZone", &p.Location),
	}}
}

func keepDuration(name string, field *time.Duration) key {
	return scalar(name, aText, field, parseKeepDuration)
}

// keepMoments defines the key "moments". Unlike a missing key, a period of zero turns the rule off.
func keepMoments(p *retention.Policy) key {
	return scalar("moments", aText, &p.Moments, func(r *reader, v value) (time.Duration, bool) {
		d, ok := parseKeepDuration(r, v)
		if ok {
			p.SetMoments(d)
		}
		return d, ok
	})
}

func parseKeepDuration(r *reader, v value) (time.Duration, bool) {
	d, err := retention.ParseDuration(v.text)
	if err != nil {
		r.reject(v, "invalid duration "+strconv.Quote(v.raw),
			"use weeks, days and hours, as in 2w, 14d or 1d12h; months and years are not supported")
	}
	return d, err == nil
}

func parseKeepTime(r *reader, v value) (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, v.text)
	if err != nil {
		r.reject(v, "invalid time "+strconv.Quote(v.raw), "write a date and a time with its zone, as in 2027-01-08T12:00:00Z")
	}
	return t.UTC(), err == nil
}

// keepIsUnknown reports whether a retention rule of p comes from an unresolved variable.
func (r *reader) keepIsUnknown(p *retention.Policy) bool {
	return slices.ContainsFunc([]any{&p.Last, &p.Hourly, &p.Daily, &p.Weekly, &p.Monthly, &p.Yearly, &p.Within, &p.Moments},
		func(rule any) bool { return r.valueOf(rule).unknown() })
}

// keepKey defines the "keep" key of a store. A "keep" section without rules is an error, because it could mean either
// "use the cluster's rules" or "never prune".
func (s *Store) keepKey() key {
	return key{name: "keep", kind: aSection, below: keepShape(new(retention.Policy)), read: func(r *reader, from section) bool {
		e, ok := from.entry("keep")
		if !ok {
			return false
		}

		errorsBefore := len(r.errors)
		rules := keepShape(&s.Keep)
		r.fill(rules, r.below(from, "keep", rules))

		isValid := len(r.errors) == errorsBefore
		if isValid && s.Keep.Check() != nil && !r.keepIsUnknown(&s.Keep) {
			r.fail(e.line, e.path+": has no rules", "add a rule, such as last: 3, or remove the section to use the rules of the cluster")
		}
		r.dropUnknownKeep(&s.Keep)
		return true
	}}
}

// dropUnknownKeep clears all retention rules if any rule comes from an unresolved variable. Applying only the remaining
// rules could delete backups that the unresolved rule keeps.
func (r *reader) dropUnknownKeep(p *retention.Policy) {
	if r.keepIsUnknown(p) {
		*p = retention.Policy{Location: p.Location}
	}
}

// checkPrune reports an error if any store of the cluster lacks retention rules. The error points to e, the YAML entry of the
// prune job.
func (r *reader) checkPrune(c *Cluster, e entry) {
	if c.Keep.Check() == nil || r.keepIsUnknown(&c.Keep) {
		return
	}

	lacking := slices.IndexFunc(c.Stores, func(s Store) bool { return !s.hasKeep() })
	switch {
	case !slices.ContainsFunc(c.Stores, Store.hasKeep):
		r.fail(e.line, e.path+": keep has no rules",
			"add a retention policy, such as keep: {last: 3, daily: 14}, or set the schedule to off")
	case lacking >= 0:
		r.fail(e.line, e.path+": keep has no rules for the store "+strconv.Quote(c.Stores[lacking].Name),
			"add a retention policy, such as keep: {last: 3, daily: 14}, to that store or to the cluster")
	}
}
