package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// trustedForeign is the job name under which [trustedFile] records are stored. A store keeps a limited number of records per
// job name. A separate name keeps the records of failed runs from displacing the record of a trusted snapshot.
const trustedForeign = "foreign-trusted"

// A trustedFile describes a snapshot from another backup tool that has passed the verify-foreign job.
type trustedFile struct {
	Format    int       `json:"format"`
	Time      time.Time `json:"time"` // when this record was written
	Name      string    `json:"name"`
	Modified  time.Time `json:"modified"`
	Revision  int64     `json:"revision"`
	TotalKeys int64     `json:"totalKeys"`
	Events    *int64    `json:"events,omitempty"` // nil if unknown
}

func (f *trustedFile) manifest() snapshot.Manifest {
	return snapshot.Manifest{ID: f.Name, Revision: f.Revision, TotalKeys: f.TotalKeys, Events: f.Events}
}

// trustForeign compares a rehearsed snapshot with the last trusted snapshot. Unless the new snapshot is suspicious, it
// is recorded as trusted.
func (w *Worker) trustForeign(ctx context.Context, f storage.File, r *dbfile.Report) error {
	before, err := w.lastTrustedFile(ctx)
	if err != nil {
		return err
	}

	current := &trustedFile{
		Format: snapshot.Format, Time: w.Now().UTC(), Name: f.Key, Modified: f.Modified.UTC(),
		Revision: r.CurrentRevision(), TotalKeys: r.TotalKeys,
	}
	if r.Events >= 0 {
		current.Events = &r.Events
	}

	if why := snapshot.ForeignSuspicion(current.manifest(), before.manifest()); why != "" && w.AcceptForeign != f.Key {
		return fail.WithHint(fail.Verificationf("the cluster may have lost its data: the snapshot %s", why),
			"%s is the last trusted snapshot: copy it before the other backup tool deletes it\n"+
				"if the data was deleted on purpose, run this command, adding the daemon's --config flag: %s",
			before.Name, advice.Commandf("etcdha daemon --once verify-foreign --cluster %s --accept %s", w.cluster.Name, text.Quote(f.Key)))
	}

	kept, failed := split(queryStores(ctx, w, storeWait, func(ctx context.Context, s *configuredStore) (struct{}, error) {
		v, err := w.openStore(ctx, s)
		if err == nil {
			err = v.AddJobRecord(ctx, snapshot.JobRecord{Job: trustedForeign, Slot: current.Time}, current)
		}
		return struct{}{}, err
	}))
	if len(kept) == 0 {
		return asStoreError(errors.Join(failed...))
	}
	return nil
}

// lastTrustedFile returns the newest [trustedFile] record in any store, or the zero value. It returns an error only if
// no store can be read.
func (w *Worker) lastTrustedFile(ctx context.Context) (trustedFile, error) {
	all, failed := split(queryStores(ctx, w, storeWait, w.lastTrustedFileIn))
	if len(all) == 0 {
		return trustedFile{}, asStoreError(errors.Join(failed...))
	}
	return slices.MaxFunc(all, func(a, b trustedFile) int { return a.Time.Compare(b.Time) }), nil
}

// lastTrustedFileIn returns the newest [trustedFile] record in one store. It skips records that are damaged or dated in
// the future.
func (w *Worker) lastTrustedFileIn(ctx context.Context, s *configuredStore) (trustedFile, error) {
	v, err := w.openStore(ctx, s)
	if err != nil {
		return trustedFile{}, err
	}

	all, err := v.JobRecords(ctx, trustedForeign)
	for _, r := range slices.Backward(all) {
		if w.isFuture(r.Slot) {
			continue
		}
		var f trustedFile
		if err := v.ReadJobRecord(ctx, r, &f); !isUnreadable(err) {
			return f, err
		}
	}
	return trustedFile{}, err
}

// observeForeign checks that the other backup tool's store has a recent snapshot. It only lists the files.
func (w *Worker) observeForeign(ctx context.Context) status.ForeignStore {
	if !w.cluster.Has(jobname.VerifyForeign) {
		return status.ForeignStore{}
	}

	// Ignore the error here, because the periodic check of the stores reports unreadable stores.
	trusted, _ := w.lastTrustedFile(ctx)

	ctx, cancel := context.WithTimeout(ctx, scanWait)
	defer cancel()
	newest, err := callOrAbandon(ctx, w.Log, 0, func() (storage.File, error) { return w.NewestForeign(ctx) })
	if err == nil && newest.Key != trusted.Name && newest.Modified.Before(trusted.Modified) {
		err = fail.WithHint(fmt.Errorf("snapshot %s is gone, and only older snapshots remain; the newest of them is %s",
			trusted.Name, newest.Key),
			"find out what is deleting the snapshots; to verify the newest remaining snapshot: %s",
			advice.Command("etcdha daemon --once verify-foreign"))
	}

	if err == nil {
		return status.ForeignStore{}
	}
	return status.ForeignStore{Err: err.Error(), Hint: fail.Hint(err), Missing: errors.Is(err, fail.ErrVerification)}
}
