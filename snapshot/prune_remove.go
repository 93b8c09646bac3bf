package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// ErrChanged means that a backup has changed since the plan was made.
var ErrChanged = errors.New("changed since the plan was made")

// ApplyOptions are the options of [PrunePlan.ApplyAll]. Every field may be nil.
type ApplyOptions struct {
	// MayAct is called right before the manifest of each backup is deleted, and before
	// each leftover is checked again. An error ends the prune.
	MayAct func() error
	Done   func(name string, err error) // called after each backup and leftover
}

// ApplyAll removes the backups, changes and leftovers of the plan. A backup that was held,
// locked, accepted, verified or rehearsed since the plan was made stays, and its error is
// [ErrChanged]. If a backup that has to stay is gone or no longer proven, no further
// backup is removed, but for a few whose removal has begun. A store that is unavailable
// ends the prune. An abandoned upload that the credentials may not abort is skipped.
//
// ApplyAll checks all backups that stay once, before the first removal. Before each
// removal it checks only the backup itself and the few that this removal relies on
// (see reliedOn). That is enough when another prune with another policy runs at the
// same time, and the time grows with the number of backups and not with its square.
func (p *PrunePlan) ApplyAll(ctx context.Context, o ApplyOptions) error {
	var refused error
	var asking sync.Mutex
	mayAct := func() error {
		asking.Lock()
		defer asking.Unlock()
		if o.MayAct != nil && refused == nil {
			refused = o.MayAct()
		}
		return refused
	}
	var failed []error
	done := func(name string, err error) (goOn bool) {
		if o.Done != nil {
			o.Done(name, err)
		}
		if err != nil {
			failed = append(failed, err)
		}
		return refused == nil && !errors.Is(err, storage.ErrUnavailable) && ctx.Err() == nil
	}
	remove := p.Remove()
	var stale error // why the plan no longer holds
	if len(remove) > 0 || p.Changes != nil {
		stale = p.checkAllKept(ctx)
	}
	for _, l := range p.ExpiredChanges { // before their backups, by which the next prune would find them
		err := stale
		if err == nil {
			err = mayAct()
		}
		if err == nil {
			err = l.Remove(ctx)
		}
		done(l.Name, err)
		if err != nil { // the plan's own lineage is still pruned
			remove = slices.DeleteFunc(remove, func(d PruneDecision) bool { return d.Backup.Cluster.Lineage != p.Lineage })
			break
		}
	}
	for together := range slices.Chunk(remove, removedTogether) {
		var errs []error
		errs, stale = p.removeTogether(ctx, together, stale, mayAct)
		goOn := true
		for i, d := range together {
			err := errs[i]
			if err != nil {
				err = fmt.Errorf("remove backup %s: %w", d.Backup.ID, err)
			}
			goOn = done(d.Backup.ID, err) && goOn
		}
		if !goOn {
			return errors.Join(failed...)
		}
	}
	others := p.Leftovers
	if p.Changes != nil && stale == nil {
		others = append([]storage.Leftover{*p.Changes}, others...)
	}
	for _, l := range others {
		err := mayAct()
		if err == nil {
			err = l.Remove(ctx)
		}
		if errors.Is(err, storage.ErrOptionalRight) { // the store has warned
			continue
		}
		if !done(l.Name, err) {
			break
		}
	}
	return errors.Join(failed...)
}

// removedTogether limits the backups that are removed at the same time. Each takes about ten requests, one after the other.
const removedTogether = 16

// removeTogether removes some backups, and returns the error of each. If the plan does not hold any more because of stale,
// it removes none. It returns why the plan does not hold for those that come next.
func (p *PrunePlan) removeTogether(ctx context.Context, together []PruneDecision, stale error, mayAct func() error) (errs []error, _ error) {
	errs = make([]error, len(together))
	outdated := make([]error, len(together))
	var removing fail.Group
	for i, d := range together {
		if stale != nil {
			errs[i] = stale
			continue
		}
		removing.Go(func() {
			if outdated[i] = p.checkReliedOn(ctx, d.Backup); outdated[i] != nil {
				errs[i] = outdated[i]
				return
			}
			errs[i] = p.remove(ctx, d.Backup, mayAct)
		})
	}
	removing.Wait()
	return errs, cmp.Or(stale, cmp.Or(outdated...))
}

// checkAllKept checks every backup that stays, with one listing.
func (p *PrunePlan) checkAllKept(ctx context.Context) error {
	all, err := p.catalog.entries(ctx, path.Join(p.catalog.Cluster, p.Lineage)+"/")
	if err != nil {
		return err
	}
	present := make(map[string]*entry)
	for _, e := range all {
		present[e.prefix] = e
	}
	for _, d := range p.Decisions {
		if !d.Keep {
			continue
		}
		if err := p.catalog.checkKept(ctx, d.Backup, present[d.Backup.prefix]); err != nil {
			return err
		}
	}
	return nil
}

// checkReliedOn checks the backups that have to stay if b is removed.
func (p *PrunePlan) checkReliedOn(ctx context.Context, b *Backup) error {
	for _, kept := range p.reliedOn[b.ID] {
		e, err := p.catalog.entry(ctx, kept)
		if err == nil {
			err = p.catalog.checkKept(ctx, kept, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// entry lists the objects of one backup; nil if there are none.
func (c *Catalog) entry(ctx context.Context, b *Backup) (*entry, error) {
	all, err := c.entries(ctx, b.prefix+"/")
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// remove checks a backup again and removes it. It deletes the manifest first, so that
// an interrupted removal leaves no backup without its data. It calls mayAct after
// everything that takes time.
func (p *PrunePlan) remove(ctx context.Context, b *Backup, mayAct func() error) error {
	e, err := p.catalog.entry(ctx, b)
	if err != nil || e == nil { // another prune has removed it
		return err
	}
	if err := p.catalog.checkRemoval(ctx, b, e); err != nil {
		return err
	}
	if err := mayAct(); err != nil {
		return err
	}
	if err := p.catalog.Store.Delete(ctx, path.Join(b.prefix, manifestName)); err != nil {
		return err
	}
	return p.catalog.removeObjects(ctx, e)
}

// now returns the backup with the records in e, which was just listed.
func (b *Backup) now(e *entry) *Backup {
	return &Backup{Manifest: b.Manifest, prefix: b.prefix, reports: e.below(reportsDir), holds: e.below(holdsDir)}
}

// checkRemoval returns an error unless b can still be removed.
func (c *Catalog) checkRemoval(ctx context.Context, b *Backup, e *entry) error {
	now := b.now(e)
	lock, err := c.Locked(ctx, b)
	if err != nil {
		return err
	}
	held, err := c.held(ctx, now)
	switch {
	case err != nil:
		return err
	case lock != "":
		return fmt.Errorf("%w: locked, %s", ErrChanged, lock)
	case held:
		return fmt.Errorf("%w: held", ErrChanged)
	case b.Trusted() != now.Trusted():
		return fmt.Errorf("%w: accepted", ErrChanged)
	case newReports(b, now):
		return fmt.Errorf("%w: verified or rehearsed", ErrChanged)
	}
	return nil
}

func newReports(b, now *Backup) bool {
	return slices.ContainsFunc(now.reports, func(key string) bool { return !slices.Contains(b.reports, key) })
}

// checkKept returns an error if a backup that stays is gone, or if a new report takes
// its proof back.
func (c *Catalog) checkKept(ctx context.Context, b *Backup, e *entry) error {
	if e == nil || !e.committed() {
		return fmt.Errorf("%w: backup %s, which the plan keeps, no longer exists", ErrChanged, b.ID)
	}
	now := b.now(e)
	if !newReports(b, now) {
		return nil
	}
	for _, kinds := range [][]string{{ReportVerification, ReportRehearsal}, {ReportRehearsal}} {
		before, err := c.proof(ctx, b, kinds...)
		if err != nil {
			return err
		}
		after, err := c.proof(ctx, now, kinds...)
		if err != nil {
			return err
		}
		if after != before && after != retention.Passed {
			return fmt.Errorf("%w: backup %s, which the plan keeps, has a new verification or rehearsal result, "+
				"and no longer counts as verified", ErrChanged, b.ID)
		}
	}
	return nil
}

// removeObjects removes the objects that the store does not keep locked. A report has its own lock, which can end long after
// that of the data; a later prune removes it. If all are locked, the error is [storage.ErrLocked].
func (c *Catalog) removeObjects(ctx context.Context, e *entry) error {
	var locked error
	removed := false
	for _, o := range e.objects {
		err := c.Store.Delete(ctx, o.Key)
		if errors.Is(err, storage.ErrLocked) {
			locked = err
			continue
		}
		if err != nil {
			return err
		}
		removed = true
	}
	if removed {
		return nil
	}
	return locked
}
