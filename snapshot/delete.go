package snapshot

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/retention"
)

// PlanDelete returns a plan that removes only b. It returns [ErrUnsafe] if every retention policy would keep b.
func (c *Catalog) PlanDelete(ctx context.Context, b *Backup, now time.Time) (*PrunePlan, error) {
	own := *c
	own.Lineage = b.Cluster.Lineage
	least := retention.Policy{Last: 1, NoMoments: true, Location: time.UTC}
	p, err := own.planPrune(ctx, &PrunePlan{Lineage: own.Lineage}, least, now)
	if err != nil {
		return nil, err
	}

	if b.Started.After(now) {
		if err := p.releaseMisdated(ctx, b, now); err != nil {
			return nil, err
		}
	}

	p.Decisions = slices.DeleteFunc(p.Decisions, func(d PruneDecision) bool { return d.Backup.ID != b.ID })
	p.Changes = nil

	switch {
	case len(p.Decisions) == 0:
		return nil, fail.WithHint(fail.Unsafef("cannot delete backup %s: its metadata cannot be read", b.ID),
			"%s", advice.Command("etcdha snapshot verify "+b.ID))
	case p.Decisions[0].Keep:
		return nil, fail.WithHint(fail.Unsafef("cannot delete backup %s: %s", b.ID, strings.Join(p.Decisions[0].Reasons, ", ")),
			"if the backup is held (protected by etcdha snapshot hold), remove that protection with %s\n"+
				"if the store has locked the backup, wait for the lock to expire\n"+
				"otherwise, take and verify a newer backup: %s",
			advice.Command("etcdha snapshot release ID"), advice.Command("etcdha snapshot save && etcdha snapshot verify latest"))
	}
	return p, nil
}

// releaseMisdated marks b for removal if the plan keeps b only because it is dated in the future.
//
// If this host's clock is behind, b may really be the newest backup. b is therefore removed only if another backup can replace
// it. The replacement must be undamaged, must not be dated in the future, and must have at least the revision of b.
func (p *PrunePlan) releaseMisdated(ctx context.Context, b *Backup, now time.Time) error {
	i := slices.IndexFunc(p.Decisions, func(d PruneDecision) bool { return d.Backup.ID == b.ID })
	lock, err := p.catalog.Locked(ctx, b)
	if i < 0 || err != nil || lock != "" {
		return err
	}
	if held, err := p.catalog.isHeld(ctx, b); held || err != nil {
		return err
	}

	others := *p.catalog
	// Look for a backup that can take b's place as the newest backup. Normally, search only b's own lineage: if b's date is
	// just slightly in the future, that lineage may really be the newest. A backup from an earlier lineage is then no
	// substitute, even if its revision is higher. Search all lineages only if b's date is far in the future.
	if others.IsFarFuture(b.Started) {
		others.Lineage = ""
	}
	found, err := others.Find(ctx, Search{Ref: Latest, AnyLineage: true, Skip: func(l Listing) bool { return l.began().After(now) }})
	if errors.Is(err, fail.ErrUsage) { // no other backup exists
		return nil
	}
	if err != nil {
		return err
	}

	damaged, err := others.FoundDamaged(ctx, found.Backup)
	replaces := found.Backup.ID != b.ID && found.Backup.Revision >= b.Revision
	if err == nil && !damaged && replaces {
		p.Decisions[i].Keep = false
		p.reliedOn[b.ID] = []*Backup{found.Backup}
	}
	return err
}
