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
	// alertsJob is the name under which the alerts are stored beside the records of jobs.
	alertsJob = "alerts"
	// keptStates is how many states of the record stay in a store. Their names refuse the write of a daemon that has read an old state.
	keptStates = 20
)

// alertState is the content of the record.
type alertState struct {
	Format int     `json:"format"`
	Alerts []alert `json:"alerts"`
}

// alertRecord implements [sharedAlerts] with the stores of a cluster. Objects never change, so each state is a new object. Its name
// follows from the name before, and a store accepts it from one daemon only.
type alertRecord struct {
	cluster config.Cluster
	options jobs.Options
	listed  map[string][]snapshot.JobRecord // by the stores that answered the last read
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
		if errors.Is(err, fail.ErrVerification) { // the next state replaces it
			return c, nil
		}
		return c, err
	}
	contents, err := jobs.AskStores(ctx, r.cluster, r.options, read)
	r.listed = make(map[string][]snapshot.JobRecord)
	for _, c := range contents {
		r.listed[c.store], all = c.listed, merge(all, c.state.Alerts, r.options.Now())
	}
	return all, err
}

// write writes to one store after the other. The first working store decides which daemon was first.
func (r *alertRecord) write(ctx context.Context, all []alert) (failed error) {
	state, isWritten := alertState{snapshot.Format, slices.Clone(all)}, false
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
		isWritten, failed = isWritten || err == nil, cmp.Or(failed, err)
	}
	if isWritten {
		return nil
	}
	return failed
}

func addState(ctx context.Context, c *snapshot.Catalog, listed []snapshot.JobRecord, state alertState) error {
	next := snapshot.JobRecord{Job: alertsJob, Slot: c.Now().Truncate(24 * time.Hour)}
	if n := len(listed); n > 0 && !listed[n-1].Slot.Before(next.Slot) {
		next.Slot = listed[n-1].Slot.Add(time.Second)
	}
	if err := c.AddJobRecord(ctx, next, state); err != nil {
		return err
	}
	old := listed[:max(0, len(listed)+1-keptStates)]
	for _, r := range old[:min(2, len(old))] { // more than was added, and few enough for the time limit
		_ = c.RemoveJobRecord(ctx, r) // a lock or a policy may forbid it
	}
	return nil
}
