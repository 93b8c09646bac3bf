package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage"
)

const (
	// searchPeriod is the time between two searches for hidden backups. Each search lists the object versions of the backups.
	searchPeriod = 5 * time.Minute

	// alarmPeriod is the time between two searches while tampering is suspected. It is shorter than the time between
	// two observations.
	alarmPeriod = 30 * time.Second
)

// search is the outcome of the last search of a store for hidden backups: locked backups that were deleted or overwritten, but
// still exist as old object versions.
type search struct {
	at     time.Time
	err    error
	damage string // the known damage to the change log at the time of the search
}

// findHidden searches a versioned store for locked backups that were deleted or overwritten. It makes these hidden
// backups visible to all jobs.
func (w *Worker) findHidden(ctx context.Context, v *openedStore) {
	if versions, ok := v.raw.(storage.Versioner); ok {
		ctx, cancel := context.WithTimeout(ctx, hidden.Patience)
		defer cancel()
		err := v.cache.hidden.Find(ctx, budgetedVersions{versions, v.cache.listings}, w.cluster.Name)
		v.cache.search.Store(&search{w.Now(), err, v.cache.logDamage()})
	}
}

// listWithHidden is like [openedStore.listChecked], but also searches for hidden backups if a search is due or a cached
// backup has disappeared.
func (w *Worker) listWithHidden(ctx context.Context, v *openedStore) ([]snapshot.Listing, error) {
	listed, err := v.Index(ctx)
	if err != nil {
		return nil, err
	}

	present := make(map[string]bool)
	for _, l := range listed {
		present[l.ID] = true
	}
	_, before := v.cache.contents()
	isGone := slices.ContainsFunc(before, func(k *cachedBackup) bool { return !present[k.id] })
	if isGone {
		v.cache.listings.versions.Changed(w.Now())
	}

	if isGone || v.cache.isSearchDue(w.Now()) {
		v.cache.recheckHiddenChanges()
		w.findHidden(ctx, v)
		if len(v.cache.hidden.Backups()) > 0 {
			return v.listChecked(ctx)
		}
	}

	return listed, v.checkEmpty(ctx, listed)
}

// isSearchDue reports whether it is time to search for hidden backups again. Searches are more frequent while tampering
// is reported, so that the alert ends promptly. They are also more frequent after new damage to the change log, which
// may be an attack.
func (v *cache) isSearchDue(now time.Time) bool {
	last := cmp.Or(v.search.Load(), new(search))
	period := searchPeriod
	changes, _ := v.hidden.Changes()
	if changes > 0 || len(v.lockedHidden(now)) > 0 || v.logDamage() != last.damage {
		period = alarmPeriod
	}

	hasFailed := last.err != nil && !errors.Is(last.err, storage.ErrNoVersions)
	return hasFailed || now.Sub(last.at) >= period
}

func (v *cache) lockedHidden(now time.Time) []hidden.Backup {
	return slices.DeleteFunc(v.hidden.Backups(), func(b hidden.Backup) bool { return b.LockedUntil.Before(now) })
}

func (v *cache) logDamage() string { return cmp.Or(v.log.Load(), new(cachedLog)).Damage }

// recheckHiddenChanges requests a search for change log files that were deleted or overwritten but still exist as old object
// versions. The search runs when the log is next read. It is requested only if the log is damaged, or if such files were found
// before.
//
// An intact log is not searched. Small log files are routinely merged and deleted, and some stores would list the old versions
// of all of them.
func (v *cache) recheckHiddenChanges() {
	if n, _ := v.hidden.Changes(); n > 0 || v.logDamage() != "" {
		v.hidden.ForgetChanges()
		v.forgetLog()
	}
}

// tampering describes the backups and change log segments in a store that were deleted or overwritten, but are still locked.
func (w *Worker) tampering(s *configuredStore) (t status.Tampering) {
	last := s.cache.search.Load()
	if last == nil {
		return t
	}

	locked := s.cache.lockedHidden(w.Now())
	t = status.Tampering{Searched: last.err == nil, Backups: len(locked), What: hidden.Describe(locked)}
	changes, what := s.cache.hidden.Changes()
	t.Changes = changes
	t.What = cmp.Or(t.What, what)

	if last.err != nil && s.config.LockFor() > 0 {
		t.Err, t.Hint = last.err.Error(), fail.Hint(last.err)
	}
	return t
}
