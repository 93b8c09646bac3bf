package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// expireLineages adds the removal of expired lineages to the plan; see [retention.Policy.Lineages]. If a lineage cannot
// be evaluated, it is kept, and the remaining lineages are still processed.
func (p *PrunePlan) expireLineages(ctx context.Context, all []*Backup, policy retention.Policy, now time.Time) {
	for i := range p.Others {
		other := &p.Others[i]
		own := slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.Cluster.Lineage != other.Lineage })
		if own[0].Started.Before(policy.AllBefore) {
			other.Reason = "it has backups that are " + retention.AllBefore
			continue
		}

		changes, err := p.checkExpired(ctx, *other, own[len(own)-1], policy.Lineages)
		if err == nil {
			err = p.expire(ctx, other, own, changes, now)
		}
		if err != nil {
			other.Reason = err.Error()
		}
	}

	p.Others = slices.DeleteFunc(p.Others, func(o OtherLineage) bool { return o.Backups == 0 })
}

// checkExpired checks whether a lineage has expired. If so, it returns the lineage's change log for removal, or nil if there is
// nothing to remove. Otherwise it returns an error that says why the lineage must be kept.
//
// If the change log must be kept, the backups are kept too. A prune finds lineages only through their backups, so a log without
// backups would never be removed.
func (p *PrunePlan) checkExpired(ctx context.Context, other OtherLineage, newest *Backup, keep time.Duration) (*storage.Leftover, error) {
	isRecent := func(end time.Time) bool { return p.proven.Started.Sub(end) <= keep }
	switch {
	case p.isShared:
		return nil, errors.New("another cluster may still be saving backups under the same cluster name")
	case p.proven == nil:
		return nil, errors.New("it cannot expire until a trusted backup in the newest lineage passes a full verification or a rehearsal")
	case isRecent(other.Newest):
		return nil, errors.New("it has not expired")
	case !p.proven.Started.After(newest.origin().Ahead[p.Lineage]):
		return nil, errors.New("it began later than its dates say, because a clock was wrong")
	case slices.ContainsFunc(p.Problems, func(problem Problem) bool { return problem.Lineage == other.Lineage }):
		return nil, errors.New("one of its backups cannot be read, so etcdha cannot tell whether that backup has expired")
	}

	log := &changelog.Log{Store: p.catalog.Store, Cluster: p.catalog.Cluster, Lineage: other.Lineage}
	index, err := log.Index(ctx)
	switch {
	case err != nil, index.End.Number == 0:
		return nil, err
	case index.Damage != nil:
		// Keep a damaged change log. There is no way to tell how old its damaged part is, or whether that part is locked
		// against deletion.
		return nil, index.Damage
	case slices.ContainsFunc(index.Spans, func(s changelog.Span) bool { return isRecent(s.Until) }):
		return nil, errors.New("its captured changes have not expired")
	}

	if locked, err := log.FirstLocked(ctx, index, math.MaxInt64); locked != math.MaxInt64 {
		return nil, cmp.Or(err, errors.New("its changes are locked"))
	}
	return new(log.Whole(index)), nil
}

// expire plans the removal of a lineage. It keeps backups that are held, locked, or the last before an address change.
// It keeps the change log if any backup is held or locked.
func (p *PrunePlan) expire(ctx context.Context, other *OtherLineage, own []*Backup, changes *storage.Leftover, now time.Time) error {
	inputs, problems, err := p.catalog.retentionInputs(ctx, own)
	if err := cmp.Or(err, cmp.Or(problems...)); err != nil {
		return err
	}

	*other = OtherLineage{Lineage: other.Lineage}
	moved := keptForMoves(own, inputs, p.proven, now)
	keepsLog := false
	for i, b := range slices.Backward(own) {
		switch {
		case inputs[i].Held || inputs[i].Locked != "":
			other.Reason = "held or locked"
			keepsLog = true
		case moved[b.ID]:
			other.Reason = cmp.Or(other.Reason, retention.BeforeMove)
		default:
			p.Decisions = append(p.Decisions, PruneDecision{Backup: b, Reasons: []string{"its lineage " + other.Lineage + " has expired"}})
			p.reliedOn[b.ID] = []*Backup{p.proven}
			continue
		}
		other.Backups++
		other.Newest = cmp.Or(other.Newest, b.Started)
	}

	if !keepsLog && changes != nil {
		checked := *changes
		checked.Remove = func(ctx context.Context) error {
			if err := p.catalog.checkAllRemovable(ctx, own); err != nil {
				return fmt.Errorf("remove %s: %w", changes.Name, err)
			}
			return changes.Remove(ctx)
		}
		p.ExpiredChanges = append(p.ExpiredChanges, checked)
	}

	return nil
}

// keptForMoves returns the ids of the backups that must be kept because the members' addresses changed after them. To detect
// a change after the lineage's last backup, it compares that backup with laterBackup, which belongs to a later lineage.
func keptForMoves(own []*Backup, inputs []retention.Backup, laterBackup *Backup, now time.Time) map[string]bool {
	moved := neededForMoves(own, laterBackup, now)
	kept := make(map[string]bool)
	for i, b := range own {
		inputs[i].IsBeforeMove = slices.Contains(moved, b)
	}

	for _, d := range retention.Plan(inputs, retention.Policy{Last: 1, Location: time.UTC}, now) {
		kept[d.ID] = slices.Contains(d.Reasons, retention.BeforeMove)
	}
	return kept
}

// checkAllRemovable returns [ErrChanged] if the lineage of the given backups has gained a backup, or if any of them
// must now be kept.
func (c *Catalog) checkAllRemovable(ctx context.Context, own []*Backup) error {
	entries, err := c.entries(ctx, path.Join(c.Cluster, own[0].Cluster.Lineage)+"/")
	for _, e := range entries {
		if i := slices.IndexFunc(own, func(b *Backup) bool { return b.prefix == e.prefix }); i >= 0 {
			err = c.checkRemoval(ctx, own[i], e)
		} else if e.isCommitted() {
			err = fmt.Errorf("%w: %s is new", ErrChanged, e.id())
		}
		if err != nil {
			break
		}
	}
	return err
}

// newestProven returns the plan's newest trusted, ordinary backup that was re-verified or rehearsed, or nil.
func newestProven(plan []retention.Decision, byID map[string]*Backup, now time.Time) *Backup {
	for _, d := range plan { // newest first
		isProven := d.Verified == retention.Passed && d.Rehearsed != retention.Failed
		if isProven && byID[d.ID].canBeLatest() && !d.Started.After(now) {
			return byID[d.ID]
		}
	}
	return nil
}
