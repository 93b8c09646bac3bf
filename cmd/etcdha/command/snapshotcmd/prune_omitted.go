package snapshotcmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
)

// A keepRule is a configured retention rule, in the form of a flag.
type keepRule struct {
	flag, value string
	off         string // the value that turns the rule off
	addTo       func(*retention.Policy)
}

// omittedRules returns the rules of the configured policy whose flags were not typed.
func omittedRules(c *cmdline.Call, configured retention.Policy) []keepRule {
	count := func(flag string, n int, addTo func(*retention.Policy)) keepRule {
		return keepRule{flag, strconv.Itoa(n), "0", addTo}
	}
	period := func(flag string, d time.Duration, addTo func(*retention.Policy)) keepRule {
		return keepRule{flag, fmt.Sprintf("%dh", d/time.Hour), "0h", addTo}
	}

	return slices.DeleteFunc([]keepRule{
		period("keep-within", configured.Within, func(p *retention.Policy) { p.Within = configured.Within }),
		period("keep-moments", configured.Moments, func(p *retention.Policy) { p.Moments = configured.Moments }),
		count("keep-last", configured.Last, func(p *retention.Policy) { p.Last = configured.Last }),
		count("keep-hourly", configured.Hourly, func(p *retention.Policy) { p.Hourly = configured.Hourly }),
		count("keep-daily", configured.Daily, func(p *retention.Policy) { p.Daily = configured.Daily }),
		count("keep-weekly", configured.Weekly, func(p *retention.Policy) { p.Weekly = configured.Weekly }),
		count("keep-monthly", configured.Monthly, func(p *retention.Policy) { p.Monthly = configured.Monthly }),
		count("keep-yearly", configured.Yearly, func(p *retention.Policy) { p.Yearly = configured.Yearly }),
		{"time-zone", configured.Location.String(), "UTC", func(p *retention.Policy) { p.Location = configured.Location }},
	}, func(r keepRule) bool { return r.value == r.off || c.IsTyped(r.flag) })
}

// checkOmittedRules refuses to apply a plan that deletes what an omitted rule keeps. A user who raises --keep-daily does
// not expect to lose the monthly backups.
func (o *pruneOptions) checkOmittedRules(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog, plan *snapshot.PrunePlan) error {
	if !o.apply || len(o.omitted) == 0 {
		return nil
	}

	combined := *o
	flags := ""
	for _, rule := range o.omitted {
		rule.addTo(&combined.keep.Policy)
		flags += " --" + rule.flag + " " + rule.value
	}
	careful, err := combined.plan(ctx, c, catalog)
	if err != nil {
		return err
	}

	mayRemove := make(map[string]bool)
	for _, d := range careful.Remove() {
		mayRemove[d.Backup.ID] = true
	}
	removesMore := slices.ContainsFunc(plan.Remove(), func(d snapshot.PruneDecision) bool { return !mayRemove[d.Backup.ID] })
	if !removesMore && !changesEnd(plan).After(changesEnd(careful)) {
		return nil
	}
	return fail.WithHint(fail.Unsafef("these flags would delete backups or changes that the other configured rules keep"),
		"to keep them: %s\nto delete them: %s",
		advice.Commandf("%s%s --apply", o.typedLine(c), flags), advice.Commandf("%s --apply", o.retype(c)))
}

// changesEnd returns the time up to which a plan removes the change log. It is zero if the plan keeps the whole log.
func changesEnd(plan *snapshot.PrunePlan) time.Time {
	if plan.Changes == nil {
		return time.Time{}
	}
	return plan.Changes.Since
}
