package jobs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// logPeriod is the time between two reads of a log that is up to date. Each takes a listing, and a request for each of up to 112
// segments that were not merged yet.
const logPeriod = 5 * time.Minute

// knownLog is what was read of the log in a store. It never changes.
type knownLog struct {
	status.Log
	periods []snapshot.Period // the log adds these to the histories of the backups
	backups []*known          // the store had these when the log was read
}

// holds reports whether the log need not be read again. A problem is checked each time, so that its alarm ends with it.
func (k *knownLog) holds(backups []*known, now time.Time) bool {
	isSound := !k.Behind() && k.Damage == ""
	hasSameBackups := slices.EqualFunc(k.backups, backups, func(a, b *known) bool { return a.key() == b.key() })
	return isSound && hasSameBackups && now.Sub(k.Read) < logPeriod
}

// forgetLog makes the next observation read the log.
func (v *cache) forgetLog() { v.logChanged.Store(true) }

// refreshLog reads the log of the newest lineage if it is time. backups are the ordinary ones that can be restored, oldest first.
func (w *Worker) refreshLog(ctx context.Context, s *shelf, backups []*known) error {
	changed := s.cache.logChanged.Swap(false)
	if k := s.cache.log.Load(); k != nil && !changed && k.holds(backups, w.Now()) {
		return nil
	}
	k, err := within(ctx, w.Log, 0, func() (*knownLog, error) { return w.readLog(ctx, s, backups) })
	if err != nil {
		s.cache.forgetLog()
		return err
	}
	s.cache.log.Store(k)
	return nil
}

func (w *Worker) readLog(ctx context.Context, s *shelf, backups []*known) (*knownLog, error) {
	k := &knownLog{Log: status.Log{Read: w.Now()}, backups: backups}
	if len(backups) == 0 {
		return k, nil
	}
	var own []*snapshot.Backup
	var all []snapshot.Period
	for _, b := range backups {
		if b.lineage == backups[len(backups)-1].lineage {
			own, all = append(own, b.manifest), append(all, b.history)
		}
	}
	v, err := w.vault(ctx, s)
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
	k.Period, k.Holes = covered(k.periods, snapshot.Periods(append(all, k.periods...)))
	if complete := h.Complete(); complete.Before(k.Until) {
		k.Until = complete
	}
	if isLocked, _ := h.IsLocked(ctx); isLocked && !k.Broken { // after an error, no lock is claimed
		k.Locked = k.Until
	}
	reports, err := replay.Reports(ctx, v.Catalog)
	for _, r := range reports {
		k.Followers = append(k.Followers, status.Follower{Name: r.Name, Reported: r.Time, Complete: r.Complete, Revision: r.Revision, Problem: r.Problem})
	}
	return k, err
}

// covered returns the newest period of a log, and the holes before it. joined has the periods of the log and of the backups,
// whose histories may extend a period or close a hole. The period ends where the log does.
func covered(log, joined []snapshot.Period) (newest status.Period, holes []status.Period) {
	var before snapshot.Period
	for i, p := range log {
		whole := joined[slices.IndexFunc(joined, func(j snapshot.Period) bool { return j.First <= p.First && p.Last <= j.Last })]
		if i > 0 && whole.First != before.First {
			holes = append(holes, status.Period{Since: before.Until, Until: whole.Since})
		}
		before, newest = whole, status.Period{Since: whole.Since, Until: p.Until}
	}
	return newest, holes
}

// addLogSizes sets the size of the changes of earlier lineages. Nothing writes to those logs, so each is listed again only after
// the backups of its lineage have changed.
func (w *Worker) addLogSizes(ctx context.Context, s *shelf, earlier []status.Lineage) {
	for i, l := range earlier {
		if size, ok := s.cache.logSizes.Load(l); ok {
			earlier[i].Changes = size.(*int64)
			continue
		}
		v, err := w.vault(ctx, s)
		if err != nil {
			return
		}
		if size, err := (&changelog.Log{Store: v.Store, Cluster: v.Cluster, Lineage: l.Name}).Size(ctx); err == nil {
			s.cache.logSizes.Store(l, &size)
			earlier[i].Changes = &size
		}
	}
}
