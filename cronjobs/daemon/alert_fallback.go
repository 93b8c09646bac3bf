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

// fallbackRecord implements [sharedAlerts] with the stores and etcd.
//
// A daemon that cannot write to any store saves its open alerts in etcd. The alerts can then be ended even after that daemon
// has restarted or is gone. All daemons update the copy in etcd until no alert is open.
type fallbackRecord struct {
	stores sharedAlerts
	etcd   *jobs.Registry
	now    time.Time

	storesErr error // the error of the last attempt to read the stores
	revision  int64 // the revision of the copy in etcd at the last read, or 0 if etcd had no copy
}

func (r *fallbackRecord) read(ctx context.Context) (all []alert, _ error) {
	all, r.storesErr = r.stores.read(ctx)

	value, revision, err := r.etcd.ReadAlerts(ctx)
	r.revision = revision
	if err != nil {
		return all, r.storesErr
	}

	var state alertState
	_ = json.Unmarshal(value, &state) // the next write replaces a damaged copy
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
		value = nil // deletes the copy in etcd
	}
	// The stores have accepted the alerts, so an error of etcd does not matter. A later write updates the copy in etcd.
	_ = r.etcd.WriteAlerts(ctx, value, r.revision)
	return nil
}
