package daemon

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

const (
	// alertsJob is the job name under which the alerts are stored, next to the records of the real jobs.
	alertsJob = "alerts"

	// keptStates is how many versions of the shared alert list a store keeps. Each version is an object whose name is derived
	// from the previous version's name. Old versions are kept to detect conflicts: a daemon that has read an outdated version
	// tries to write a name that still exists, and the store refuses the write.
	keptStates = 20
)

// alertState is the JSON content of the alert record.
type alertState struct {
	Format int     `json:"format"`
	Alerts []alert `json:"alerts"`
}

// alertRecord implements [sharedAlerts] with the stores of a cluster.
//
// Stored objects never change, so each state of the record is a new object. The name of the object is derived from the
// previous name, and a store accepts each name from only one daemon.
type alertRecord struct {
	cluster config.Cluster
	options jobs.Options

	// listed holds the stored states by store name. It contains only the stores that answered the last read.
	listed map[string][]snapshot.JobRecord
}

func (r *alertRecord) read(ctx context.Context) (all []alert, _ error) {
	type content struct {
		store  string
		listed []snapshot.JobRecord
		state  alertState
	}

	read := func(ctx context.Context, store string, catalog *snapshot.Catalog) (c content, err error) {
		c.store = store
		c.listed, err = catalog.JobRecords(ctx, alertsJob)
		if err != nil || len(c.listed) == 0 {
			return c, err
		}

		err = catalog.ReadJobRecord(ctx, c.listed[len(c.listed)-1], &c.state)
		// Damaged stored alerts are not an error, because the next write replaces them.
		if errors.Is(err, fail.ErrVerification) {
			return c, nil
		}
		return c, err
	}
	contents, err := jobs.AskStores(ctx, r.cluster, r.options, read)

	r.listed = make(map[string][]snapshot.JobRecord)
	for _, c := range contents {
		r.listed[c.store] = c.listed
		all = merge(all, c.state.Alerts, r.options.Now())
	}
	return all, err
}

// write saves the alerts in each store in turn. If two daemons write at once, the first working store accepts only one of the
// writes. The other daemon gets [storage.ErrExist] and skips the remaining stores.
func (r *alertRecord) write(ctx context.Context, all []alert) (failed error) {
	state := alertState{snapshot.Format, slices.Clone(all)}
	isWritten := false
	for _, store := range r.cluster.Stores {
		listed, wasRead := r.listed[store.Name]
		if !wasRead {
			continue
		}

		only := config.Cluster{Name: r.cluster.Name, Stores: []config.Store{store}}
		_, err := jobs.AskStores(ctx, only, r.options, func(ctx context.Context, _ string, c *snapshot.Catalog) (struct{}, error) {
			return struct{}{}, addState(ctx, c, listed, state)
		})
		if errors.Is(err, storage.ErrExist) && !isWritten {
			return err
		}
		isWritten = isWritten || err == nil
		failed = cmp.Or(failed, err)
	}

	if isWritten {
		return nil
	}
	return failed
}

// addState writes a new state of the alert record to one store, and removes old states.
func addState(ctx context.Context, c *snapshot.Catalog, listed []snapshot.JobRecord, state alertState) error {
	next := snapshot.JobRecord{Job: alertsJob, Slot: c.Now().Truncate(24 * time.Hour)}
	if n := len(listed); n > 0 && !listed[n-1].Slot.Before(next.Slot) {
		next.Slot = listed[n-1].Slot.Add(time.Second)
	}
	if err := c.AddJobRecord(ctx, next, state); err != nil {
		return err
	}

	// Remove at most two old versions of the alert list, so that the removals fit in the time limit. Each call adds only one
	// version, so two removals are enough to shrink any backlog.
	old := listed[:max(0, len(listed)+1-keptStates)]
	for _, r := range old[:min(2, len(old))] {
		_ = c.RemoveJobRecord(ctx, r) // an object lock or a bucket policy may forbid the removal
	}
	return nil
}
