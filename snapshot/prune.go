package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// ErrOtherCluster means that the backups to prune do not belong to the connected cluster.
var ErrOtherCluster = errors.New("the backups have neither the id nor the data of the connected cluster")

// PrunePlan lists what a prune would remove, with the reasons.
type PrunePlan struct {
	Lineage   string
	Decisions []PruneDecision    // newest first, followed by the removals from expired lineages
	Others    []OtherLineage     // other lineages, whose backups are kept
	Problems  []Problem          // unreadable backups, which are kept
	Leftovers []storage.Leftover // objects left by interrupted saves, copies and prunes
	Changes   *storage.Leftover  // the part of the change log that no kept backup needs, or nil

	// IsPast is set if the pruned lineage is the live cluster's own, but seems to be out of use: it no longer receives
	// backups, while another lineage still does.
	IsPast bool

	// ExpiredChanges lists the change logs of the expired lineages that the plan removes.
	ExpiredChanges []storage.Leftover

	catalog *Catalog
	listed  []*entry // the entries of all lineages

	// keepsMoves is set if the plan keeps the last backup before each address change; see beforeMoves. It is false when
	// the user deletes a specific backup.
	keepsMoves bool

	// isShared is set if another cluster may still use the same cluster name.
	isShared bool

	// forked is a cutoff time: older backups may belong to another cluster with the same name. It is zero if all backups belong
	// to this cluster.
	forked time.Time

	// proven is the newest trusted backup that has passed a full verification or a rehearsal, or nil.
	proven *Backup

	// retained lists the backups that the plan would keep even if they were not locked.
	retained []*Backup

	// reliedOn is keyed by the ids of the backups that the plan removes. Each value lists the backups that must still exist for
	// that removal to be safe.
	reliedOn map[string][]*Backup
}

// PruneDecision says whether a prune keeps a backup, and why.
type PruneDecision struct {
	Backup  *Backup
	Keep    bool
	Reasons []string
}

// OtherLineage summarizes the backups that a prune keeps in another lineage of the cluster.
type OtherLineage struct {
	Lineage string
	Backups int
	Newest  time.Time
	Reason  string // why [retention.Policy.Lineages] does not remove the backups; "" if that rule is not set
}

// Remove returns the decisions for the backups that the plan removes.
func (p *PrunePlan) Remove() []PruneDecision {
	return slices.DeleteFunc(slices.Clone(p.Decisions), func(d PruneDecision) bool { return d.Keep })
}

// PlanPrune decides which backups of one lineage to remove. It prunes c.Lineage if that is set. Otherwise it prunes the newest
// lineage, and also removes earlier lineages that have expired under [retention.Policy.Lineages]. If several clusters save
// under the same name, PlanPrune needs the live cluster to choose the lineage; see [Catalog.Connect] and [ErrOtherCluster].
//
// The last backup before each change of the members' addresses is kept for 30 days; see [Manifest.HasOtherAddresses].
func (c *Catalog) PlanPrune(ctx context.Context, policy retention.Policy, now time.Time) (*PrunePlan, error) {
	p, err := c.planPrune(ctx, &PrunePlan{Lineage: c.Lineage, keepsMoves: true}, policy, now)
	if err != nil {
		return nil, err
	}
	p.Leftovers, err = c.leftovers(ctx, p.listed, p.Lineage, now)
	return p, err
}

// planPrune fills in the plan p, except for p.Leftovers.
func (c *Catalog) planPrune(ctx context.Context, p *PrunePlan, policy retention.Policy, now time.Time) (*PrunePlan, error) {
	everything := *c
	everything.Lineage = ""
	all, err := everything.allEntries(ctx)
	if err != nil {
		return nil, err
	}
	backups, problems, err := everything.ReadOriginals(ctx, listingsOf(all))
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
		p.expireLineages(ctx, backups, policy, now)
	}
	return p, nil
}

// choosePruned sets p.Lineage to the live cluster's lineage, or else to the newest lineage. It also records whether
// other clusters share the name.
func (c *Catalog) choosePruned(ctx context.Context, p *PrunePlan, backups []*Backup, now time.Time) error {
	w, err := c.searchLive(ctx, backups)
	if err != nil {
		return err
	}
	if w.IsNewcomer {
		return fail.WithHint(fmt.Errorf("cannot prune %s in %s: %w", c.Cluster, c.Store, ErrOtherCluster),
			"if the name belongs to this cluster, take a backup first: %s", advice.Command("etcdha snapshot save"))
	}

	problems := p.Problems
	if w.own != nil {
		backups = []*Backup{w.own.head}
		problems = slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return w.IsOther(p.Lineage) })
		p.IsPast = slices.ContainsFunc(w.all, func(l *lineageSummary) bool { return !l.isMisdated && w.own.hasEnded(l) })
	}

	p.Lineage, err = newestLineage(backups, problems, now)
	pruned := findLineage(w.all, p.Lineage)
	if pruned == nil {
		return err
	}

	// If the lineage to prune belongs to another cluster, the live cluster's next backup will start a new lineage. Until
	// then, any existing backup may belong to the other cluster.
	if w.status != nil && w.IsOther(p.Lineage) {
		p.isShared = true
		p.forked = now
	}

	// Protect the backups that another cluster with the same name may have written.
	for _, l := range w.all {
		isRival := l.isRival(pruned) || w.own != nil && l.ranBeside(pruned)
		isActive := !l.hasEnded(pruned)
		competes := isRival && (isActive || c.mayBeOriginal(ctx, l, pruned))
		if !competes {
			continue
		}

		// If the user's cluster is not known to continue any lineage, it may be the cluster that saves its backups to l.
		mayBeOurs := w.own == nil && isActive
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

// newestLineage returns the lineage of the newest ordinary backup that is not dated in the future. If there is no such backup,
// it returns the lineage of the oldest backup.
//
// It fails if another lineage has a backup that is newer but unreadable. The cluster may be using that other lineage, so the
// caller has to choose.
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
		isNewer := ok && at.After(newest.Started) && !at.After(now)
		if isNewer && p.Lineage != newest.Cluster.Lineage {
			return "", fail.WithHint(fmt.Errorf(
				"cannot determine the cluster's newest lineage (a restore starts a new lineage). It may be %s, but backup %s of %s cannot be read: %w",
				p.Lineage, p.ID, p.Lineage, p.Err),
				lineageHint)
		}
	}

	return newest.Cluster.Lineage, nil
}

// split returns the backups of the plan's lineage, and summarizes the remaining backups in p.Others.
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

// decide applies the retention policy, taking reports, holds and locks into account. A backup with an unreadable report
// is added to p.Problems and kept, because it may be the only verified backup.
func (c *Catalog) decide(ctx context.Context, p *PrunePlan, backups []*Backup, policy retention.Policy, now time.Time) error {
	inputs, problems, err := c.retentionInputs(ctx, backups)
	if err != nil {
		return err
	}

	// Read the change log without checking signatures. Unsigned segments must count too, because a restore that does not require
	// signatures can use them.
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
	p.retained = retained(readable, byID, policy, now)
	p.proven = newestProven(plan, byID, now)

	var needed []int64 // the change log after each of these revisions must be kept
	for _, d := range plan {
		if !d.Keep && d.Started.Before(p.forked) {
			d.Keep = true
			d.Reasons = []string{"may belong to another cluster with the same name"}
		}
		if d.KeepLog {
			needed = append(needed, byID[d.ID].Period().Last)
		}
		if !byID[d.ID].Trusted() {
			d.Reasons = slices.Insert(d.Reasons, 0, "suspicious")
		}
		p.Decisions = append(p.Decisions, PruneDecision{Backup: byID[d.ID], Keep: d.Keep, Reasons: d.Reasons})
	}

	// A change log can be shortened only from its start, so it stays whole while it has changes that must be kept.
	hasEarlyChanges := len(index.Spans) > 0 && index.Spans[0].Since.Before(policy.AllBefore)
	if len(needed) > 0 && !hasEarlyChanges {
		kept, err := log.FirstLocked(ctx, index, slices.Min(needed))
		if err != nil {
			return err
		}
		p.Changes = log.Before(index, kept)
	}

	p.reliedOn = make(map[string][]*Backup)
	trusted, suspicious := splitByTrust(plan, byID)
	p.addReliedOn(trusted, byID, now)
	p.addReliedOn(suspicious, byID, now)
	return nil
}

// splitByTrust separates the decisions about trusted backups from the decisions about suspicious backups.
func splitByTrust(plan []retention.Decision, byID map[string]*Backup) (trusted, suspicious []retention.Decision) {
	for _, d := range plan {
		if byID[d.ID].Trusted() {
			trusted = append(trusted, d)
		} else {
			suspicious = append(suspicious, d)
		}
	}
	return trusted, suspicious
}

// addReliedOn records in p.reliedOn which kept backups each removal in group depends on.
func (p *PrunePlan) addReliedOn(group []retention.Decision, byID map[string]*Backup, now time.Time) {
	for id, others := range reliedOn(group, now) {
		for _, other := range others {
			p.reliedOn[id] = append(p.reliedOn[id], byID[other])
		}
	}
}

// reliedOn determines which kept backups make each removal safe. The result maps the id of a backup that the plan removes to
// the ids of these kept backups. Whatever the policy, a removal relies on at most four backups:
//
//   - The first kept backup after the removed backup. If a calendar rule covers the removed backup's hour, day, week, month or
//     year, this kept backup is in the same period. As long as it exists, the period has a backup.
//   - The newest backup. It is one of the last N, and --keep-within is measured from it.
//   - The newest re-verified backup and the newest rehearsed backup. As long as they exist, the cluster has a backup that is
//     known to be good.
//
// Backups that have failed a check or are dated in the future satisfy no rule.
func reliedOn(plan []retention.Decision, now time.Time) map[string][]string {
	var newest, verified, rehearsed, newer string
	var removed []string
	before := make(map[string]string)
	for _, d := range plan { // newest first
		hasFailed := d.Verified == retention.Failed || d.Rehearsed == retention.Failed
		isEligible := !d.Emergency && !hasFailed && !d.Started.After(now)
		switch {
		case !d.Keep:
			removed = append(removed, d.ID)
			before[d.ID] = newer
		case isEligible:
			newest = cmp.Or(newest, d.ID)
			newer = d.ID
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
