package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// Last implements [cronjobs.Records]. It returns the newest record in any store, and fails only if no store can be read.
// It also copies that record to the stores that lack it, so that the next call finds the record even if only those stores
// are readable.
func (w *Worker) Last(ctx context.Context, job jobname.Name) (*status.Record, error) {
	all, failed := split(queryStores(ctx, w, storeWait, func(ctx context.Context, s *configuredStore) (*lastRecord, error) {
		return w.lastIn(ctx, s, job)
	}))

	var last *status.Record
	for _, in := range all {
		if r := in.record; r != nil && (last == nil || supersedes(r, last)) {
			last = r
		}
	}

	if len(all) == 0 {
		return nil, asStoreError(errors.Join(failed...))
	}
	for _, err := range failed {
		w.Log.Warn("cannot read the job history from a store", "job", job, "error", err)
	}

	if last != nil && last.Etcdha != "" {
		w.replicateRecord(ctx, *last, all)
	}
	return last, nil
}

// lastRecord is the newest record of a job in a store.
type lastRecord struct {
	store  *configuredStore
	record *status.Record // nil if the store has no record of the job
}

// replicateRecord copies r to the stores that lack it. The caller need not hold the election lock, because the record is
// valid no matter which daemon runs the jobs.
func (w *Worker) replicateRecord(ctx context.Context, r status.Record, all []*lastRecord) {
	results := queryStores(ctx, w, storeWait, func(ctx context.Context, s *configuredStore) (struct{}, error) {
		i := slices.IndexFunc(all, func(in *lastRecord) bool { return in.store == s })
		if i < 0 || all[i].record != nil && !all[i].record.Slot.Before(r.Slot) {
			return struct{}{}, nil
		}
		return struct{}{}, w.addIn(ctx, s, r)
	})

	for _, a := range results {
		if a.err != nil {
			w.Log.Warn("cannot copy a job's result to a store", "job", r.Job, "slot", r.Slot, "error", a.err)
		}
	}
}

// supersedes reports whether r should replace other. That is the case if r has a later scheduled time, or if the times
// are equal and the other record is damaged.
func supersedes(r, other *status.Record) bool {
	if !r.Slot.Equal(other.Slot) {
		return r.Slot.After(other.Slot)
	}
	return other.Etcdha == ""
}

// lastIn returns a job's newest record in a store, ignoring records dated in the future. A damaged record is returned as
// a failed run. The record's file name still shows that the scheduled run took place, but its result is unknown.
func (w *Worker) lastIn(ctx context.Context, s *configuredStore, job jobname.Name) (*lastRecord, error) {
	v, err := w.openStore(ctx, s)
	if err != nil {
		return nil, err
	}

	all, err := w.ownRecords(ctx, s, v, job)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(r snapshot.JobRecord) bool { return w.isFuture(r.Slot) })
	if len(all) == 0 {
		return &lastRecord{store: s}, nil
	}

	newest := all[len(all)-1]
	r := new(status.Record)
	err = v.ReadJobRecord(ctx, newest, r)
	matchesName := r.Cluster == w.cluster.Name && r.Job == job && r.Slot.Equal(newest.Slot)
	if err == nil && !matchesName {
		err = fail.Verificationf("the result of the %s job scheduled for %s is stored under the file name of another run", r.Job,
			r.Slot.UTC().Format(time.RFC3339))
	}

	if err == nil && changesOlderBackups(job) {
		// This job changes existing backups, and another daemon may have run it. Discard the listings that were cached
		// before the job finished.
		s.cache.listings.invalidate(r.Finished)
	}

	if isUnreadable(err) {
		hint := fail.Hint(err)
		r = &status.Record{
			Format: snapshot.Format, Cluster: w.cluster.Name, Job: job, Slot: newest.Slot,
			Error: err.Error(), Hint: hint.Text, Commands: hint.Commands, Kind: status.KindVerification,
		}
		err = nil
	}
	return &lastRecord{store: s, record: r}, err
}

// Add implements [cronjobs.Records]. It writes the record into all stores concurrently. It returns an error if no store
// accepted it, or if a store has another record for the same scheduled time.
func (w *Worker) Add(ctx context.Context, r status.Record) error {
	kept, failed := split(queryStores(ctx, w, storeWait, func(ctx context.Context, s *configuredStore) (struct{}, error) {
		return struct{}{}, w.addIn(ctx, s, r)
	}))

	for _, err := range failed {
		if errors.Is(err, storage.ErrExist) {
			return fmt.Errorf("%w: %w", cronjobs.ErrRecorded, err)
		}
	}
	if len(kept) == 0 {
		return asStoreError(errors.Join(failed...))
	}

	for _, err := range failed {
		w.Log.Warn("cannot save a job's result to a store", "job", r.Job, "error", err)
	}
	return nil
}

func (w *Worker) addIn(ctx context.Context, s *configuredStore, r status.Record) error {
	v, err := w.openStore(ctx, s)
	if err != nil {
		return err
	}

	r.Format = snapshot.Format
	r.Slot = r.Slot.UTC()
	r.Started = r.Started.UTC()
	r.Finished = r.Finished.UTC()
	r.LastSuccess = r.LastSuccess.UTC()
	return v.AddJobRecord(ctx, snapshot.JobRecord{Job: v.recordsOf(r.Job), Slot: r.Slot}, r)
}
