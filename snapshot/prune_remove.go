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
	// MayAct lets the caller stop the prune by returning an error. For a backup, it is called right before the manifest is
	// deleted. For a leftover (an object from an interrupted operation), the prune calls MayAct, checks the leftover one
	// last time, and then removes it.
	MayAct func() error

	Done func(name string, err error) // called after each backup and leftover
}

// ApplyAll removes the plan's backups, change logs and leftovers.
//
// A backup that was held, locked, accepted, verified or rehearsed since the plan was made is kept, and its error is
// [ErrChanged]. If a backup that the plan keeps is missing or no longer verified, no further backup removal starts. An
// unavailable store ends the prune. An abandoned upload is skipped if the credentials do not allow aborting it.
//
// ApplyAll checks all kept backups once, before the first removal. Before each removal, it checks only the backup
// itself and the few backups that the removal relies on (see reliedOn). This is safe against a concurrent prune with
// another policy, and takes linear instead of quadratic time.
func (p *PrunePlan) ApplyAll(ctx context.Context, o ApplyOptions) error {
	var refused error
	var mu sync.Mutex
	mayAct := func() error {
		mu.Lock()
		defer mu.Unlock()
		if o.MayAct != nil && refused == nil {
			refused = o.MayAct()
		}
		return refused
	}

	var failed []error
	done := func(name string, err error) (proceed bool) {
		if o.Done != nil {
			o.Done(name, err)
		}
		if err != nil {
			failed = append(failed, err)
		}
		return refused == nil && !errors.Is(err, storage.ErrUnavailable) && ctx.Err() == nil
	}

	remove := p.Remove()
	var stale error // why the plan is out of date, or nil
	if len(remove) > 0 || p.Changes != nil {
		stale = p.checkAllKept(ctx)
	}

	// Remove expired change logs first. Once their backups are gone, a later prune could not find them.
	for _, l := range p.ExpiredChanges {
		err := stale
		if err == nil {
			err = mayAct()
		}
		if err == nil {
			err = l.Remove(ctx)
		}
		done(l.Name, err)

		// The change log of an expired lineage was not removed. Keep the backups of all expired lineages, and remove only
		// backups of the plan's own lineage.
		if err != nil {
			remove = slices.DeleteFunc(remove, func(d PruneDecision) bool { return d.Backup.Cluster.Lineage != p.Lineage })
			break
		}
	}

	for batch := range slices.Chunk(remove, removalBatchSize) {
		var errs []error
		errs, stale = p.removeBatch(ctx, batch, stale, mayAct)

		proceed := true
		for i, d := range batch {
			err := errs[i]
			if err != nil {
				err = fmt.Errorf("remove backup %s: %w", d.Backup.ID, err)
			}
			proceed = done(d.Backup.ID, err) && proceed
		}
		if !proceed {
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
		if errors.Is(err, storage.ErrOptionalRight) { // the store has already logged a warning
			continue
		}
		if !done(l.Name, err) {
			break
		}
	}

	return errors.Join(failed...)
}

// removalBatchSize is the number of backups that are removed concurrently. Each removal takes about ten sequential requests.
const removalBatchSize = 16

// removeBatch removes backups concurrently and returns one error per backup.
//
// The second result is non-nil if the plan has turned out to be out of date. The caller passes this error to the next call
// as staleErr, and that call then removes nothing.
func (p *PrunePlan) removeBatch(ctx context.Context, batch []PruneDecision, staleErr error, mayAct func() error) (errs []error, _ error) {
	errs = make([]error, len(batch))
	outdated := make([]error, len(batch))
	var removing fail.Group
	for i, d := range batch {
		if staleErr != nil {
			errs[i] = staleErr
			continue
		}

		removing.Go(func() {
			outdated[i] = p.checkReliedOn(ctx, d.Backup)
			if outdated[i] != nil {
				errs[i] = outdated[i]
				return
			}
			errs[i] = p.remove(ctx, d.Backup, mayAct)
		})
	}

	removing.Wait()
	return errs, cmp.Or(staleErr, cmp.Or(outdated...))
}

// checkAllKept calls checkKept for every backup that the plan keeps. It lists the store only once.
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

// checkReliedOn checks the kept backups that make the removal of b safe.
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

// entry lists the objects of one backup. It returns nil if there are none.
func (c *Catalog) entry(ctx context.Context, b *Backup) (*entry, error) {
	all, err := c.entries(ctx, b.prefix+"/")
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// remove checks a backup again and removes it. It deletes the manifest first, so that an interruption never leaves a
// listed backup without data. It calls mayAct after the slow checks, right before deleting.
func (p *PrunePlan) remove(ctx context.Context, b *Backup, mayAct func() error) error {
	e, err := p.catalog.entry(ctx, b)
	if err != nil || e == nil { // e is nil if another prune has removed the backup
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

// withRecords returns a copy of b with the reports and holds that e lists.
func (b *Backup) withRecords(e *entry) *Backup {
	return &Backup{Manifest: b.Manifest, prefix: b.prefix, reports: e.keysIn(reportsDir), holds: e.keysIn(holdsDir)}
}

// checkRemoval returns an error unless b can still be removed.
func (c *Catalog) checkRemoval(ctx context.Context, b *Backup, e *entry) error {
	current := b.withRecords(e)
	lock, err := c.Locked(ctx, b)
	if err != nil {
		return err
	}

	held, err := c.isHeld(ctx, current)
	switch {
	case err != nil:
		return err
	case lock != "":
		return fmt.Errorf("%w: locked, %s", ErrChanged, lock)
	case held:
		return fmt.Errorf("%w: held", ErrChanged)
	case b.Trusted() != current.Trusted():
		return fmt.Errorf("%w: accepted", ErrChanged)
	case hasNewReports(b, current):
		return fmt.Errorf("%w: verified or rehearsed", ErrChanged)
	}
	return nil
}

func hasNewReports(b, current *Backup) bool {
	return slices.ContainsFunc(current.reports, func(key string) bool { return !slices.Contains(b.reports, key) })
}

// checkKept returns an error if a kept backup no longer exists, or if a new report has invalidated its verification.
func (c *Catalog) checkKept(ctx context.Context, b *Backup, e *entry) error {
	if e == nil || !e.isCommitted() {
		return fmt.Errorf("%w: backup %s, which the plan keeps, no longer exists", ErrChanged, b.ID)
	}

	current := b.withRecords(e)
	if !hasNewReports(b, current) {
		return nil
	}

	for _, kinds := range [][]string{{ReportVerification, ReportRehearsal}, {ReportRehearsal}} {
		before, err := c.proof(ctx, b, kinds...)
		if err != nil {
			return err
		}
		after, err := c.proof(ctx, current, kinds...)
		if err != nil {
			return err
		}

		if after != before && after != retention.Passed {
			return fmt.Errorf("%w: backup %s, which the plan keeps, has a new verification or rehearsal result, and no longer counts as verified",
				ErrChanged, b.ID)
		}
	}

	return nil
}

// removeObjects deletes the entry's unlocked objects. A report's lock can expire long after the data's lock, in which case the
// report is left for a later prune. If all objects are locked, the error is [storage.ErrLocked].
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
