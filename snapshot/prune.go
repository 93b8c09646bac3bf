package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// ErrOtherCluster means that a prune is connected to a cluster that has no backups under the name.
var ErrOtherCluster = errors.New("the backups have neither the id nor the data of the connected cluster")

// PrunePlan lists what a prune would remove, with the reasons.
type PrunePlan struct {
	Lineage   string
	Decisions []PruneDecision    // newest first; then the removals from expired lineages
	Others    []OtherLineage     // not touched
	Problems  []Problem          // backups that cannot be read; not touched
	Leftovers []storage.Leftover // of killed saves, copies and prunes
	Changes   *storage.Leftover  // the part of the log that no backup which stays needs; nil for none

	IsPast         bool               // the live cluster has chosen Lineage, which has fallen silent while another one went on
	ExpiredChanges []storage.Leftover // the logs of the earlier lineages that are removed

	catalog    *Catalog
	listed     []*entry             // of all lineages
	keepsMoves bool                 // see beforeMoves; false if the user has named the backup that goes
	isShared   bool                 // another cluster may still use the name
	forked     time.Time            // earlier backups may belong to such a cluster; zero: none does
	proven     *Backup              // see newestProven
	retained   []*Backup            // would stay without their locks, too
	reliedOn   map[string][]*Backup // by the id of a backup that goes; see reliedOn
}

// PruneDecision is the decision about one backup.
type PruneDecision struct {
	Backup  *Backup
	Keep    bool
	Reasons []string
}

// OtherLineage has the backups that stay in another lineage of the cluster.
type OtherLineage struct {
	Lineage string
	Backups int
	Newest  time.Time
	Reason  string // why they stay in spite of [retention.Policy.Lineages]; "" without that rule
}

// Remove returns the decisions to remove a backup.
func (p *PrunePlan) Remove() []PruneDecision {
	return slices.DeleteFunc(slices.Clone(p.Decisions), func(d PruneDecision) bool { return d.Keep })
}

// PlanPrune decides which backups of one lineage to remove: the lineage of the catalog,
// or the newest one if the catalog has none. Only in the second case, and only with
// [retention.Policy.Lineages], it also removes earlier lineages. While several clusters write in turn, the
// live cluster has to show which one is meant; see [Catalog.Connect] and [ErrOtherCluster].
//
// For 30 days, it keeps the last backup before each move; see [Manifest.HasOtherAddresses].
func (c *Catalog) PlanPrune(ctx context.Context, policy retention.Policy, now time.Time) (*PrunePlan, error) {
	p, err := c.planPrune(ctx, &PrunePlan{Lineage: c.Lineage, keepsMoves: true}, policy, now)
	if err != nil {
		return nil, err
	}
	p.Leftovers, err = c.leftovers(ctx, p.listed, p.Lineage, now)
	return p, err
}

// planPrune completes a plan, except for its leftovers.
func (c *Catalog) planPrune(ctx context.Context, p *PrunePlan, policy retention.Policy, now time.Time) (*PrunePlan, error) {
	everything := *c
	everything.Lineage = ""
	all, err := everything.entries(ctx, everything.prefix())
	if err != nil {
		return nil, err
	}
	backups, problems, err := everything.readAll(ctx, committed(all))
	if err != nil {
		return nil, err
	}
	p.listed = all
	p.Problems = problems
	if p.Lineage == "" && len(backups) > 0 {
		if err := c.choosePruned(ctx, p, backups, now); err != nil {
			return nil, err
		}
	}
	if err := c.decide(ctx, p, p.split(backups), policy, now); err != nil {
		return nil, err
	}
	p.catalog = c
	if c.Lineage == "" && policy.Lineages > 0 && policy.Check() == nil {
		p.expireLineages(ctx, backups, policy.Lineages, now)
	}
	return p, nil
}

// choosePruned sets the lineage of a plan: that of the live cluster, or else the newest one.
func (c *Catalog) choosePruned(ctx context.Context, p *PrunePlan, backups []*Backup, now time.Time) error {
	w, err := c.whoseLive(ctx, backups)
	if err != nil {
		return err
	}
	if w.IsNewcomer {
		return fail.WithHint(fmt.Errorf("cannot prune %s in %s: %w", c.Cluster, c.Store, ErrOtherCluster),
			"if the name belongs to this cluster, take a backup first: etcdha snapshot save")
	}
	problems := p.Problems
	if w.own != nil {
		backups = []*Backup{w.own.head}
		problems = slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return w.IsOther(p.Lineage) })
		p.IsPast = slices.ContainsFunc(w.all, func(l *line) bool { return !l.isMisdated && w.own.hasEnded(l) })
	}
	p.Lineage, err = newestLineage(backups, problems, now)
	pruned := lineNamed(w.all, p.Lineage)
	if pruned == nil {
		return err
	}
	if w.status != nil && w.IsOther(p.Lineage) { // the next backup of the live cluster begins its own lineage
		p.isShared, p.forked = true, now
	}
	for _, l := range w.all {
		isRival, goesOn := l.isRival(pruned) || w.own != nil && l.ranBeside(pruned), !l.hasEnded(pruned)
		if competes := isRival && (goesOn || c.isAwaited(ctx, l, pruned)); !competes {
			continue
		}
		mayBeOurs := w.own == nil && goesOn // the rules may be those of that cluster
		if mayBeOurs && l.savedTwiceDuring(pruned) {
			return fail.WithHint(fmt.Errorf("cannot tell which cluster's backups to prune: several clusters use the name %s", c.Cluster),
				"connect to your cluster with the flags of snapshot save, or select its lineage:\n"+
					"  --cluster %[1]s/%[2]s  # %[3]s\n  --cluster %[1]s/%[4]s  # %[5]s",
				c.Cluster, pruned.name, pruned.head.Writer(), l.name, l.head.Writer())
		}
		p.isShared = true
		switch {
		case mayBeOurs && l.last.After(p.forked):
			p.forked = l.last
		case l.hasLeft(pruned) && l.since.After(p.forked):
			p.forked = l.since
		}
	}
	return nil
}

// newestLineage returns the lineage of the newest ordinary backup that is not dated in
// the future. Without such a backup it returns that of the newest one. It is an error if
// another lineage has a newer backup that cannot be read: that lineage may be the
// current one, and the caller has to choose.
func newestLineage(all []*Backup, problems []Problem, now time.Time) (string, error) {
	var newest *Backup
	for _, b := range all { // oldest first
		if b.Kind == KindOrdinary && !b.Started.After(now) || newest == nil {
			newest = b
		}
	}
	if newest == nil {
		return "", nil
	}
	for _, p := range problems {
		at, ok := idTime(p.ID)
		if ok && p.Lineage != newest.Cluster.Lineage && at.After(newest.Started) && !at.After(now) {
			return "", fail.WithHint(fmt.Errorf("cannot determine the cluster's newest lineage (a restore starts a new lineage). "+
				"It may be %s, but backup %s of %s cannot be read: %w",
				p.Lineage, p.ID, p.Lineage, p.Err),
				lineageHint)
		}
	}
	return newest.Cluster.Lineage, nil
}

// split returns the backups of the plan's lineage, and lists the others.
func (p *PrunePlan) split(all []*Backup) []*Backup {
	var own []*Backup
	for _, b := range all {
		if b.Cluster.Lineage == p.Lineage {
			own = append(own, b)
			continue
		}
		i := slices.IndexFunc(p.Others, func(o OtherLineage) bool { return o.Lineage == b.Cluster.Lineage })
		if i < 0 {
			i = len(p.Others)
			p.Others = append(p.Others, OtherLineage{Lineage: b.Cluster.Lineage})
		}
		p.Others[i].Backups++
		p.Others[i].Newest = b.Started
	}
	return own
}

// decide finds out which backups are proven, held and locked, and applies the policy. A
// backup with an unreadable report is a problem and is not touched, because it may be
// the only proven one.
func (c *Catalog) decide(ctx context.Context, p *PrunePlan, backups []*Backup, policy retention.Policy, now time.Time) error {
	inputs, problems, err := c.retentionInputs(ctx, backups)
	if err != nil {
		return err
	}
	// Without keys: a segment that is not signed is still needed by somebody who does not ask for signatures.
	log := &changelog.Log{Store: c.Store, Cluster: c.Cluster, Lineage: p.Lineage}
	index, err := log.Index(ctx)
	if err != nil {
		return err
	}
	byID := make(map[string]*Backup)
	var readable []retention.Backup
	moved := neededForMoves(backups, nil, now)
	for i, b := range backups {
		if problems[i] != nil {
			p.Problems = append(p.Problems, Problem{ID: b.ID, Lineage: b.Cluster.Lineage, Err: problems[i]})
			continue
		}
		for _, s := range index.Spans {
			if s.Continues(b.Period().Last) {
				inputs[i].LogUntil = s.Until
			}
		}
		inputs[i].IsBeforeMove = p.keepsMoves && slices.Contains(moved, b)
		byID[b.ID] = b
		readable = append(readable, inputs[i])
	}
	plan := retention.Plan(readable, policy, now)
	p.retained, p.proven = retained(readable, byID, policy, now), newestProven(plan, byID, now)
	var needed []int64 // revisions after which the log stays
	for _, d := range plan {
		if !d.Keep && d.Started.Before(p.forked) {
			d.Keep, d.Reasons = true, []string{"may belong to another cluster with the same name"}
		}
		if d.KeepLog {
			needed = append(needed, byID[d.ID].Period().Last)
		}
		if !byID[d.ID].Trusted() {
			d.Reasons = slices.Insert(d.Reasons, 0, "suspicious")
		}
		p.Decisions = append(p.Decisions, PruneDecision{Backup: byID[d.ID], Keep: d.Keep, Reasons: d.Reasons})
	}
	if len(needed) > 0 {
		kept, err := log.FirstLocked(ctx, index, slices.Min(needed))
		if err != nil {
			return err
		}
		p.Changes = log.Before(index, kept)
	}
	p.reliedOn = make(map[string][]*Backup)
	for _, suspicious := range []bool{false, true} {
		group := slices.DeleteFunc(slices.Clone(plan), func(d retention.Decision) bool { return byID[d.ID].Trusted() == suspicious })
		for id, others := range reliedOn(group, now) {
			for _, other := range others {
				p.reliedOn[id] = append(p.reliedOn[id], byID[other])
			}
		}
	}
	return nil
}

// reliedOn returns, for each backup that goes, the ids of those that have to stay for
// it. There are at most four, whatever the policy keeps:
//
//   - The next newer backup that stays. A rule keeps the newest backup of an hour, day,
//     week, month or year. The next newer one is not newer than that, and so belongs to
//     the same period: while it is there, the period does not lose its last backup.
//   - The newest backup, which is one of the last N, and from which --keep-within counts.
//   - The newest backup that was verified again and the newest rehearsed one. While
//     they are there, the cluster has a proven one.
//
// Backups that have failed or are dated in the future count for no rule.
func reliedOn(plan []retention.Decision, now time.Time) map[string][]string {
	var newest, verified, rehearsed, newer string
	var removed []string
	before := make(map[string]string)
	for _, d := range plan { // newest first
		counts := !d.Emergency && d.Verified != retention.Failed && d.Rehearsed != retention.Failed && !d.Started.After(now)
		switch {
		case !d.Keep:
			removed = append(removed, d.ID)
			before[d.ID] = newer
		case counts:
			newest, newer = cmp.Or(newest, d.ID), d.ID
			if d.Verified == retention.Passed {
				verified = cmp.Or(verified, d.ID)
			}
			if d.Rehearsed == retention.Passed {
				rehearsed = cmp.Or(rehearsed, d.ID)
			}
		}
	}
	relied := make(map[string][]string)
	for _, id := range removed {
		ids := slices.DeleteFunc([]string{before[id], newest, verified, rehearsed}, func(id string) bool { return id == "" })
		slices.Sort(ids)
		relied[id] = slices.Compact(ids)
	}
	return relied
}
