package jobs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/status"
)

// logPeriod is the time between two reads of an up-to-date change log. A read is expensive. It costs one listing, plus
// one request for each small log file that has not been merged into a larger file yet. There can be 112 such files.
const logPeriod = 5 * time.Minute

// cachedLog is the last known state of a store's change log. It is immutable.
type cachedLog struct {
	status.Log
	periods []snapshot.Period // restorable periods that the change log adds to the backups
	backups []*cachedBackup   // the store's backups when the change log was read
}

// isFresh reports whether the cached state can be used without reading the change log again. A damaged or lagging log
// is never fresh, so that its alert ends as soon as the problem does.
func (k *cachedLog) isFresh(backups []*cachedBackup, now time.Time) bool {
	isSound := !k.Behind() && k.Damage == ""
	hasSameBackups := slices.EqualFunc(k.backups, backups, func(a, b *cachedBackup) bool { return a.key() == b.key() })
	return isSound && hasSameBackups && now.Sub(k.Read) < logPeriod
}

// forgetLog makes the next observation read the change log again.
func (v *cache) forgetLog() { v.logChanged.Store(true) }

// refreshLog reads the change log that belongs to the cluster's newest series of backups, unless the cached state is
// fresh. backups lists the restorable backups, oldest first, without emergency backups.
func (w *Worker) refreshLog(ctx context.Context, s *configuredStore, backups []*cachedBackup) error {
	changed := s.cache.logChanged.Swap(false)
	if k := s.cache.log.Load(); k != nil && !changed && k.isFresh(backups, w.Now()) {
		return nil
	}

	k, err := callOrAbandon(ctx, w.Log, 0, func() (*cachedLog, error) { return w.readLog(ctx, s, backups) })
	if err != nil {
		s.cache.forgetLog()
		return err
	}

	s.cache.log.Store(k)
	return nil
}

func (w *Worker) readLog(ctx context.Context, s *configuredStore, backups []*cachedBackup) (*cachedLog, error) {
	k := &cachedLog{Log: status.Log{Read: w.Now()}, backups: backups}
	if len(backups) == 0 {
		return k, nil
	}

	var own []*snapshot.Backup
	var all []snapshot.Period
	for _, b := range backups {
		if b.lineage == backups[len(backups)-1].lineage {
			own = append(own, b.manifest)
			all = append(all, b.history)
		}
	}

	v, err := w.openStore(ctx, s)
	if err != nil {
		return nil, err
	}
	h, err := replay.Of(ctx, v.Catalog, own...)
	if err != nil {
		return nil, err
	}

	_, broken := h.Now()
	k.Broken = broken != nil
	if err := cmp.Or(h.Damage(), broken); err != nil {
		k.Damage = err.Error()
	}

	k.periods = h.Periods()
	k.Period, k.Holes = coverage(k.periods, snapshot.Periods(append(all, k.periods...)))
	if complete := h.Complete(); complete.Before(k.Until) {
		k.Until = complete
	}
	// If IsLocked fails, the log is reported as having no object lock.
	if isLocked, _ := h.IsLocked(ctx); isLocked && !k.Broken {
		k.Locked = k.Until
	}

	reports, err := replay.Reports(ctx, v.Catalog)
	for _, r := range reports {
		k.Followers = append(k.Followers, status.Follower{
			Name:     r.Name,
			Reported: r.Time,
			Complete: r.Complete,
			Revision: r.Revision,
			Problem:  r.Problem,
		})
	}
	return k, err
}

// coverage returns the newest period to which a change log can restore the cluster, and the gaps before that period. The
// returned period ends where the log ends.
//
// logPeriods holds the periods that the change log alone covers. allPeriods also includes the periods that the backups
// cover. A backup contains older revisions too, so it can extend a period or close a gap.
func coverage(logPeriods, allPeriods []snapshot.Period) (newest status.Period, holes []status.Period) {
	var before snapshot.Period
	for i, p := range logPeriods {
		containsPeriod := func(j snapshot.Period) bool { return j.First <= p.First && p.Last <= j.Last }
		whole := allPeriods[slices.IndexFunc(allPeriods, containsPeriod)]
		if i > 0 && whole.First != before.First {
			holes = append(holes, status.Period{Since: before.Until, Until: whole.Since})
		}

		before = whole
		newest = status.Period{Since: whole.Since, Until: p.Until}
	}
	return newest, holes
}

// addLogSizes fills in the size of the change log for each past lineage (an earlier history of the cluster). Nothing
// writes to these logs any more, so each size is cached until the backups of its lineage change.
func (w *Worker) addLogSizes(ctx context.Context, s *configuredStore, earlier []status.Lineage) {
	for i, l := range earlier {
		if size, ok := s.cache.logSizes.Load(l); ok {
			earlier[i].Changes = size.(*int64)
			continue
		}

		v, err := w.openStore(ctx, s)
		if err != nil {
			return
		}
		if size, err := (&changelog.Log{Store: v.Store, Cluster: v.Cluster, Lineage: l.Name}).Size(ctx); err == nil {
			s.cache.logSizes.Store(l, &size)
			earlier[i].Changes = &size
		}
	}
}
