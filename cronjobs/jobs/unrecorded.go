package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Unrecorded implements [cronjobs.Records]. It builds a job record for a backup that has none. This happens if the daemon
// that took the backup was killed, or has not written the record yet. The built record has no instance name. The missed
// runs that it counts are counted again in the record of the next run.
//
// Unrecorded returns nil if a readable store lacks the backup. The scheduled run is then repeated, which copies the
// backup to that store.
//
// Unrecorded also returns nil if the backup started before the last recorded run ended. Such a backup belongs to that
// run, even if the run lasted past the next scheduled time.
func (w *Worker) Unrecorded(ctx context.Context, last *status.Record) (*status.Record, error) {
	stores, failed := split(queryStores(ctx, w, scanWait, func(ctx context.Context, s *configuredStore) ([]*snapshot.Backup, error) {
		return w.savedAfter(ctx, s, last)
	}))
	if len(stores) == 0 {
		return nil, asStoreError(errors.Join(failed...))
	}
	for _, err := range failed {
		w.Log.Warn("cannot read a store", "error", err)
	}

	var backup *snapshot.Backup // the oldest among the newest backups of the stores
	for _, all := range stores {
		if len(all) == 0 {
			return nil, nil
		}
		if newest := all[len(all)-1]; backup == nil || newest.Started.Before(backup.Started) {
			backup = newest
		}
	}

	slot := w.slotOf(backup.Started)
	isRecorded := last != nil && (!slot.After(last.Slot) || !backup.Started.After(last.Finished))
	if slot.IsZero() || isRecorded {
		return nil, nil
	}

	return &status.Record{
		Format: snapshot.Format, Cluster: w.cluster.Name, Job: jobname.Snapshot, Slot: slot,
		Started: backup.Started, Finished: backup.Finished, Attempts: 1, Passed: true,
		Missed:  w.countMissed(last, slot, slices.Concat(stores...)),
		Summary: backup.ID + " was found in the store, but the job history has no entry for this run", Etcdha: w.Version,
	}, nil
}

// newestWithoutRecord is how many backups are searched for the last run if the job has no record at all.
const newestWithoutRecord = 16

// savedAfter returns this cluster's ordinary backups that match the configuration, oldest first. It reads only those whose ids allow
// that they started after the last recorded run, which may be nil.
func (w *Worker) savedAfter(ctx context.Context, s *configuredStore, last *status.Record) ([]*snapshot.Backup, error) {
	v, err := w.openStore(ctx, s)
	if err != nil {
		return nil, err
	}
	w.findFirstOwner(ctx, s)

	v.ListsRecent = true
	listed, err := v.listChecked(ctx)
	if err != nil {
		return nil, err
	}

	listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool {
		began, _ := l.Began()
		isRecorded := last != nil && began.Before(last.Finished.Truncate(time.Second))
		return isRecorded || w.isFuture(began) || s.cache.ownership().IsOther(l.Lineage)
	})
	slices.SortFunc(listed, func(a, b snapshot.Listing) int { return strings.Compare(a.ID, b.ID) })
	if last == nil {
		listed = listed[max(0, len(listed)-newestWithoutRecord):]
	}

	backups, _, err := v.ReadOriginals(ctx, listed)
	return slices.DeleteFunc(backups, func(b *snapshot.Backup) bool {
		l := listed[slices.IndexFunc(listed, func(l snapshot.Listing) bool { return l.ID == b.ID })]
		return b.Kind != snapshot.KindOrdinary || w.mismatch(l, b) != status.AsConfigured
	}), err
}

// countMissed counts the scheduled times between last.Slot and slot for which no backup was taken. It returns 0 if last
// is nil.
func (w *Worker) countMissed(last *status.Record, slot time.Time, backups []*snapshot.Backup) int {
	if last == nil {
		return 0
	}

	ran := make(map[time.Time]bool)
	for _, k := range backups {
		if !k.Started.After(last.Finished) { // the backup belongs to an already recorded run
			continue
		}
		if of := w.slotOf(k.Started); of.After(last.Slot) && of.Before(slot) {
			ran[of] = true
		}
	}

	return max(0, w.slots().Between(last.Slot, slot, cronjobs.MaxMissed)-len(ran))
}

// slots returns the schedule of the snapshot job. Without that job, it returns the zero schedule, which never fires.
func (w *Worker) slots() schedule.Schedule {
	for _, j := range w.cluster.Jobs {
		if j.Name == jobname.Snapshot {
			return j.Schedule
		}
	}
	return schedule.Schedule{}
}

// slotOf returns the snapshot job's last scheduled time at or before t. A backup that started at t belongs to that run.
func (w *Worker) slotOf(t time.Time) time.Time { return w.slots().Latest(t) }
