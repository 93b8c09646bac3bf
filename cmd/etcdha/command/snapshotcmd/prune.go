package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
)

// pruneOptions are the flags of snapshot prune.
type pruneOptions struct {
	apply  bool
	keep   option.Keep
	format option.Format
	source option.Source

	omitted []keepRule // the configured rules that the flags replace without naming them
}

func pruneCommand() *cli.Command {
	o := &pruneOptions{source: option.Source{Store: option.Store{Deletes: true}}}
	return &cli.Command{
		Name:  "prune",
		Usage: "remove old backups according to a retention policy; without --apply, only show the plan",
		UsageText: `etcdha snapshot prune --store /var/backups/etcd --keep-last 3 --keep-daily 14
etcdha snapshot prune --store /var/backups/etcd --keep-last 3 --keep-daily 14 --apply`,
		Description: `The command always keeps the newest backup, the newest re-verified backup, the newest
rehearsed one, and the one with the highest revision. It also keeps backups that are held,
locked by the store, or dated in the future. For 30 days, it keeps the last backup before
each change of the members' client addresses.

Backups of other lineages of the cluster are removed only by --keep-lineages. To prune a
specific lineage, pass --cluster NAME/LINEAGE. Files left by interrupted saves and copies
are removed after a day.

If several clusters use the name, the live cluster decides which backups are pruned. The
command connects as snapshot save does.`,
		Flags: slices.Concat([]cli.Flag{
			cmdline.DryRunFlag(),
			&cli.BoolFlag{Name: "apply", Destination: &o.apply, Usage: "apply the plan; by default it is only shown"},
			o.format.Flag(),
		}, o.keep.Flags(), o.source.Store.Flags(), o.source.Etcd.Flags()),
		Action: cmdline.Action(prune, o),
	}
}

func prune(ctx context.Context, c *cmdline.Call, o *pruneOptions) error {
	o.apply = o.apply && !c.DryRun
	url, err := o.source.Store.KeepOne(c)
	if err != nil {
		return err
	}
	if err := o.complete(c, url); err != nil {
		return err
	}

	catalog, err := o.source.Store.OpenCatalog(ctx, c, url)
	if err != nil {
		return err
	}
	option.ShowHidden(c, catalog)(ctx)
	plan, err := o.plan(ctx, c, catalog)
	if err != nil {
		return err
	}

	if len(plan.Decisions)+len(plan.Problems)+len(plan.Leftovers) == 0 { // perhaps the cluster name or the URL is wrong
		store := source.Store{URL: url, Catalog: catalog}
		if err := option.NoBackups(ctx, c.Log, catalog); err != nil {
			return o.source.Store.WithNearby(ctx, c, err, store)
		}
		o.source.Store.WarnOfNearby(ctx, c, store)
	}
	if len(plan.Decisions) > 0 && !c.IsSet("cluster") {
		if other := source.FindOtherName(ctx, c.Log, catalog, plan.Decisions[0].Backup); other != nil {
			line := advice.Commandf("%s %s", o.retype(c), other.Flag())
			source.WarnOfOtherName(c.Log, other, advice.Hintf("to prune them: %s", line))
		}
	}

	if err := o.checkOmittedRules(ctx, c, catalog, plan); err != nil {
		return err
	}

	if o.format.ForPeople() {
		printPlan(c.Stdout, catalog, plan, o.keep.Policy)
		o.printExpiry(c, catalog, plan)
	}
	if o.apply {
		err = applyPlan(ctx, c.Stdout, plan, o.format)
	}

	if done, jsonErr := o.format.Print(c.Stdout, planOutput(plan, o.apply && err == nil)); done {
		return errors.Join(err, jsonErr)
	}
	if !o.apply && (len(plan.Remove())+len(plan.Leftovers) > 0 || plan.Changes != nil) {
		console.PrintNext(c.Stdout, advice.Commandf("%s --apply", o.retype(c)))
	}
	return err
}

// retype returns a command line, without --apply, that makes the same plan.
func (o *pruneOptions) retype(c *cmdline.Call) advice.Command {
	line := o.typedLine(c)
	for _, rule := range o.omitted {
		line = advice.Commandf("%s --%s %s", line, rule.flag, rule.off)
	}
	return line
}

// typedLine returns the command line without --apply.
func (o *pruneOptions) typedLine(c *cmdline.Call) advice.Command {
	var keep []string
	for _, f := range o.keep.Flags() {
		keep = append(keep, f.Names()[0])
	}
	connection := strings.TrimPrefix(option.RepeatConnection(c), c.Repeat("config")) // Store.Repeat already includes --config
	return advice.Command("etcdha snapshot prune" + c.Repeat(keep...) + o.source.Store.Repeat(c) + connection)
}

// plan computes the prune plan. If the flags or the configuration name a live cluster, it consults that cluster.
//
// Otherwise, an etcd may still be found on this host or through environment variables. That etcd may be unrelated to the store,
// so it is consulted only to choose between several lineages (series of backups) that are still in use.
func (o *pruneOptions) plan(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) (*snapshot.PrunePlan, error) {
	plan := func(connect func(context.Context) (*snapshot.Cluster, error)) (*snapshot.PrunePlan, error) {
		catalog.Connect = connect
		return catalog.PlanPrune(ctx, o.keep.Policy, cmdline.Now())
	}

	if c.IsTyped("endpoints", "discovery-srv") {
		return plan(func(ctx context.Context) (*snapshot.Cluster, error) {
			cluster, err := o.source.Connector(c)(ctx)
			if err != nil {
				c.Log.Warn("pruning without the live cluster", "error", err)
			}
			return cluster, err
		})
	}
	if configured := o.source.Store.Settings.Connector(); configured != nil {
		return plan(configured)
	}

	catalog.ListOnce()
	listed, err := catalog.Index(ctx)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.Lineage != listed[0].Lineage }) {
		p, err := plan(o.source.Connector(c))
		isUnrelated := errors.Is(err, snapshot.ErrOtherCluster) || err == nil && p.IsPast
		if !isUnrelated {
			return p, err
		}
	}
	return plan(nil)
}

// printExpiry prints a command that removes the backups of earlier lineages, such as those from before a restore. It prints
// nothing if the retention policy already lets these backups expire.
func (o *pruneOptions) printExpiry(c *cmdline.Call, catalog *snapshot.Catalog, plan *snapshot.PrunePlan) {
	if len(plan.Others) == 0 || o.keep.Policy.Lineages > 0 || catalog.Lineage != "" {
		return
	}
	if len(plan.Decisions) > 0 && plan.Decisions[0].Backup.Trusted() {
		newest := plan.Decisions[0].Backup
		console.Printf(c.Stdout, "\nOther lineages stay forever. If no cluster needs them, this lets them expire a week after their end:\n")
		console.Printf(c.Stdout, "  %s\n", advice.Commandf("etcdha snapshot verify %s%s%s && %s --keep-lineages 1w --apply",
			newest.ID, o.source.Store.Repeat(c), o.source.Store.MissingIdentity(newest), o.retype(c)))
	}
}

// applyPlan carries out a prune plan. In text output, it prints each removal.
func applyPlan(ctx context.Context, w io.Writer, plan *snapshot.PrunePlan, f option.Format) error {
	var o snapshot.ApplyOptions
	if f.ForPeople() {
		fmt.Fprintln(w)
		o.Done = func(name string, err error) {
			if err == nil {
				fmt.Fprintf(w, "  %s  %s\n", console.Paint(w, console.Green, "removed"), name)
			}
		}
	}
	return plan.ApplyAll(ctx, o)
}

// complete builds and validates the retention policy for the store at url.
func (o *pruneOptions) complete(c *cmdline.Call, url string) (err error) {
	// If the user passes any of these --keep flags, the configured retention rules are ignored. --keep-lineages is not in the
	// list, because it is combined with the configured rules.
	hasRule := c.IsTyped("keep-within", "keep-moments",
		"keep-last", "keep-hourly", "keep-daily", "keep-weekly", "keep-monthly", "keep-yearly")
	if configured, ok := o.source.Store.ConfiguredKeep(url); ok && !hasRule {
		o.keep.Policy = configured
		if !c.IsTyped("time-zone") {
			o.keep.Zone = configured.Location.String()
		}
	} else if ok {
		o.omitted = omittedRules(c, configured)
		o.keep.Policy.AllBefore = configured.AllBefore // it has no flag, so only the file can turn it off
	}

	for _, rule := range []struct {
		flag, text string
		set        func(time.Duration)
	}{
		{"within", o.keep.Within, func(d time.Duration) { o.keep.Policy.Within = d }},
		{"moments", o.keep.Moments, o.keep.Policy.SetMoments},
		{"lineages", o.keep.Lineages, func(d time.Duration) { o.keep.Policy.Lineages = d }},
	} {
		if rule.text == "" {
			continue
		}
		d, err := retention.ParseDuration(rule.text)
		if err != nil {
			return fail.As(fail.ErrUsage, fmt.Errorf("--keep-%s: %w", rule.flag, err))
		}
		rule.set(d)
	}

	o.keep.Policy.Location, err = time.LoadLocation(o.keep.Zone)
	if err != nil || o.keep.Zone == "" || o.keep.Zone == "Local" {
		return fail.WithHint(fail.Usagef("--time-zone %q is not known", o.keep.Zone), "use a name such as UTC or Europe/Berlin")
	}
	if err := o.keep.Policy.Check(); err != nil {
		return fail.WithHint(fail.As(fail.ErrUsage, fmt.Errorf("the retention policy is not valid: %w", err)),
			"pass rules such as --keep-last 3 --keep-daily 14 --keep-weekly 8, or use the daemon's rules with --config FILE")
	}
	return nil
}

func printPlan(w io.Writer, catalog *snapshot.Catalog, plan *snapshot.PrunePlan, policy retention.Policy) {
	remove := len(plan.Remove())
	console.Printf(w, "Plan for %s/%s in %s: keep %d, remove %d (time zone: %s)\n\n",
		catalog.Cluster, plan.Lineage, catalog.Store, len(plan.Decisions)-remove, remove, policy.Location)

	tab := console.NewColumns(w)
	for _, d := range plan.Decisions {
		action := "keep"
		if !d.Keep {
			action = "REMOVE"
		}
		console.PrintRow(tab, "  "+action, d.Backup.ID, strings.Join(d.Reasons, ", "))
	}
	if l := plan.Changes; l != nil {
		console.PrintRow(tab, "  REMOVE", l.Name, "until "+toTheMinute(l.Since)+", older than the retention period")
	}
	for _, l := range plan.ExpiredChanges {
		console.PrintRow(tab, "  REMOVE", l.Name, "together with the last backup of its lineage")
	}
	for _, o := range plan.Others {
		stays := fmt.Sprintf("%s until %s, not touched", english.Plural(o.Backups, "backup", ""), o.Newest.UTC().Format("2006-01-02 15:04Z"))
		if o.Reason != "" {
			stays += ": " + o.Reason
		}
		console.PrintRow(tab, "  other lineage", catalog.Cluster+"/"+o.Lineage, stays)
	}
	for _, p := range plan.Problems {
		console.PrintRow(tab, "  unreadable", p.ID, "not touched: "+p.Err.Error())
	}
	for _, l := range plan.Leftovers {
		console.PrintRow(tab, "  LEFTOVER", l.Name, "since "+l.Since.UTC().Format("2006-01-02 15:04Z"))
	}

	_ = tab.Flush() // write errors of text output are ignored
}

// planJSON is the plan as -w json prints it.
type planJSON struct {
	Lineage   string         `json:"lineage"`
	Applied   bool           `json:"applied"` // the plan was applied without errors
	Backups   []decisionJSON `json:"backups"`
	Others    []string       `json:"otherLineages"`
	Problems  []problemJSON  `json:"unreadable"`
	Leftovers []string       `json:"leftovers"`
	Changes   string         `json:"changes,omitempty"`        // the part of the log that is removed
	Expired   []string       `json:"expiredChanges,omitempty"` // the logs of earlier lineages that are removed
}

type decisionJSON struct {
	ID      string   `json:"id"`
	Keep    bool     `json:"keep"`
	Reasons []string `json:"reasons"`
}

type problemJSON struct {
	ID      string `json:"id"`
	Lineage string `json:"lineage"`
	Error   string `json:"error"`
}

func planOutput(plan *snapshot.PrunePlan, applied bool) planJSON {
	out := planJSON{
		Lineage: plan.Lineage, Applied: applied,
		Backups: []decisionJSON{}, Others: []string{}, Problems: []problemJSON{}, Leftovers: []string{},
	}

	if plan.Changes != nil {
		out.Changes = plan.Changes.Name
	}
	for _, l := range plan.ExpiredChanges {
		out.Expired = append(out.Expired, l.Name)
	}
	for _, d := range plan.Decisions {
		out.Backups = append(out.Backups, decisionJSON{d.Backup.ID, d.Keep, d.Reasons})
	}
	for _, o := range plan.Others {
		out.Others = append(out.Others, o.Lineage)
	}
	for _, p := range plan.Problems {
		out.Problems = append(out.Problems, problemJSON{p.ID, p.Lineage, p.Err.Error()})
	}
	for _, l := range plan.Leftovers {
		out.Leftovers = append(out.Leftovers, l.Name)
	}

	return out
}
