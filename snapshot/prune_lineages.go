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

// expireLineages adds the earlier lineages that have expired to a plan; see [retention.Policy.Lineages]. A lineage that cannot be
// judged stays, and does not affect the others.
func (p *PrunePlan) expireLineages(ctx context.Context, all []*Backup, keep time.Duration, now time.Time) {
	for i := range p.Others {
		other := &p.Others[i]
		own := slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool { return b.Cluster.Lineage != other.Lineage })
		changes, err := p.checkExpired(ctx, *other, own[len(own)-1], keep)
		if err == nil {
			err = p.expire(ctx, other, own, changes, now)
		}
		if err != nil {
			other.Reason = err.Error()
		}
	}
	p.Others = slices.DeleteFunc(p.Others, func(o OtherLineage) bool { return o.Backups == 0 })
}

// checkExpired returns why a whole lineage stays, or else its changes, which may be nil. No prune would find a log without
// backups, so they wait for it.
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
	case index.Damage != nil: // neither the time nor the lock of that part is known
		return nil, index.Damage
	case slices.ContainsFunc(index.Spans, func(s changelog.Span) bool { return isRecent(s.Until) }):
		return nil, errors.New("its captured changes have not expired")
	}
	if locked, err := log.FirstLocked(ctx, index, math.MaxInt64); locked != math.MaxInt64 {
		return nil, cmp.Or(err, errors.New("its changes are locked"))
	}
	return new(log.Whole(index)), nil
}

// expire removes a lineage, except for the backups that are held, locked or before a move. Its changes stay with a held or locked one.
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
			other.Reason, keepsLog = "held or locked", true
		case moved[b.ID]:
			other.Reason = cmp.Or(other.Reason, retention.BeforeMove)
		default:
			p.Decisions = append(p.Decisions, PruneDecision{Backup: b, Reasons: []string{"its lineage " + other.Lineage + " has expired"}})
			p.reliedOn[b.ID] = []*Backup{p.proven}
			continue
		}
		other.Backups, other.Newest = other.Backups+1, cmp.Or(other.Newest, b.Started)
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

// keptForMoves returns the ids of the backups that retention keeps because of a move, which includes the move to the backup next.
func keptForMoves(own []*Backup, inputs []retention.Backup, next *Backup, now time.Time) map[string]bool {
	moved, kept := neededForMoves(own, next, now), make(map[string]bool)
	for i, b := range own {
		inputs[i].IsBeforeMove = slices.Contains(moved, b)
	}
	for _, d := range retention.Plan(inputs, retention.Policy{Last: 1, Location: time.UTC}, now) {
		kept[d.ID] = slices.Contains(d.Reasons, retention.BeforeMove)
	}
	return kept
}

// checkAllRemovable returns [ErrChanged] if the lineage of some backups has got another one, or if one of them has to stay now.
func (c *Catalog) checkAllRemovable(ctx context.Context, own []*Backup) error {
	entries, err := c.entries(ctx, path.Join(c.Cluster, own[0].Cluster.Lineage)+"/")
	for _, e := range entries {
		if i := slices.IndexFunc(own, func(b *Backup) bool { return b.prefix == e.prefix }); i >= 0 {
			err = c.checkRemoval(ctx, own[i], e)
		} else if e.committed() {
			err = fmt.Errorf("%w: %s is new", ErrChanged, e.id())
		}
		if err != nil {
			break
		}
	}
	return err
}

// newestProven returns the newest trusted ordinary backup of a plan that was verified again or rehearsed, or nil.
func newestProven(plan []retention.Decision, byID map[string]*Backup, now time.Time) *Backup {
	for _, d := range plan { // newest first
		isProven := d.Verified == retention.Passed && d.Rehearsed != retention.Failed
		if isProven && byID[d.ID].counts() && !d.Started.After(now) {
			return byID[d.ID]
		}
	}
	return nil
}
