package jobs

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/storage"
)

const (
	// searchPeriod is the time between two searches for hidden backups. Each lists the versions of backups.
	searchPeriod = 5 * time.Minute
	// alarmPeriod takes its place during an alarm. It is shorter than the time between two observations.
	alarmPeriod = 30 * time.Second
)

// search is the outcome of the last search for hidden backups in a store.
type search struct {
	at     time.Time
	err    error
	damage string // of the log at that time
}

// findHidden looks for backups that somebody has deleted or overwritten in spite of their locks. All jobs see them from then on.
func (w *Worker) findHidden(ctx context.Context, v *vault) {
	if versions, ok := v.plain.(storage.Versioner); ok {
		ctx, cancel := context.WithTimeout(ctx, hidden.Patience)
		defer cancel()
		err := v.cache.hidden.Find(ctx, budgetedVersions{versions, v.cache.listings}, w.cluster.Name)
		v.cache.search.Store(&search{w.Now(), err, v.cache.logDamage()})
	}
}

// listWithHidden is [vault.index]. It first searches for hidden backups if that is due, or if a known backup is gone.
func (w *Worker) listWithHidden(ctx context.Context, v *vault) ([]snapshot.Listing, error) {
	listed, err := v.Index(ctx)
	if err != nil {
		return nil, err
	}
	present := make(map[string]bool)
	for _, l := range listed {
		present[l.ID] = true
	}
	_, before := v.cache.last()
	isGone := slices.ContainsFunc(before, func(k *known) bool { return !present[k.id] })
	if isGone {
		v.cache.listings.versions.Changed(w.Now())
	}
	if isGone || v.cache.isSearchDue(w.Now()) {
		v.cache.doubtChanges()
		if w.findHidden(ctx, v); len(v.cache.hidden.Backups()) > 0 {
			return v.index(ctx)
		}
	}
	return listed, v.checkEmpty(ctx, listed)
}

// isSearchDue reports whether to search again. An alarm has to end with its cause, and new damage of the log may be an attack.
func (v *cache) isSearchDue(now time.Time) bool {
	last, period := cmp.Or(v.search.Load(), new(search)), searchPeriod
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

func (v *cache) logDamage() string { return cmp.Or(v.log.Load(), new(knownLog)).Damage }

// doubtChanges makes the next read of the log search for hidden changes, if the log is damaged or has had some. A sound log is
// not searched, because some stores would list the versions of all merged segments.
func (v *cache) doubtChanges() {
	if n, _ := v.hidden.Changes(); n > 0 || v.logDamage() != "" {
		v.hidden.ForgetChanges()
		v.forgetLog()
	}
}

// tampering returns the hidden backups and changes of a store that are still locked.
func (w *Worker) tampering(s *shelf) (t status.Tampering) {
	last := s.cache.search.Load()
	if last == nil {
		return t
	}
	locked := s.cache.lockedHidden(w.Now())
	t = status.Tampering{Searched: last.err == nil, Backups: len(locked), What: hidden.Describe(locked)}
	changes, what := s.cache.hidden.Changes()
	t.Changes, t.What = changes, cmp.Or(t.What, what)
	if last.err != nil && s.config.LockFor() > 0 {
		t.Err, t.Hint = last.err.Error(), fail.Hint(last.err)
	}
	return t
}
