package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobs"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// fallbackRecord implements [sharedAlerts] with the stores and etcd. A daemon that cannot write to any store keeps its open alerts in
// etcd, so that they get their end after it is restarted or gone. All daemons update that copy, until no alert is open.
type fallbackRecord struct {
	stores sharedAlerts
	etcd   *jobs.Registry
	now    time.Time

	storesErr error // of the last read
	revision  int64 // of the copy at the last read; 0: none
}

func (r *fallbackRecord) read(ctx context.Context) (all []alert, _ error) {
	all, r.storesErr = r.stores.read(ctx)
	value, revision, err := r.etcd.ReadAlerts(ctx)
	r.revision = revision
	if err != nil {
		return all, r.storesErr
	}
	var state alertState
	_ = json.Unmarshal(value, &state) // the next state replaces a damaged one
	return merge(all, state.Alerts, r.now), nil
}

func (r *fallbackRecord) write(ctx context.Context, all []alert) error {
	failed := r.storesErr
	if failed == nil {
		failed = r.stores.write(ctx, all)
	}
	hasOpen := slices.ContainsFunc(all, func(a alert) bool { return a.isOpen() })
	needsCopy := r.revision != 0 || failed != nil && hasOpen
	if !needsCopy || errors.Is(failed, storage.ErrExist) {
		return failed
	}
	value, err := json.Marshal(alertState{snapshot.Format, all})
	if err != nil {
		return err
	}
	if failed != nil {
		return r.etcd.WriteAlerts(ctx, value, r.revision)
	}
	if !hasOpen {
		value = nil
	}
	_ = r.etcd.WriteAlerts(ctx, value, r.revision) // the stores have decided; a later write updates the copy
	return nil
}
