package jobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// bundleWait limits the time to write a bundle. The first bundle of a store needs one request per metadata file.
const bundleWait = 5 * time.Minute

// renewBundles updates the bundle (the cache of backup metadata) in each store after a job has added or removed metadata files.
// A failure is only logged.
func (w *Worker) renewBundles(ctx context.Context) {
	ctx, cancel := w.shareTime(ctx, 2)
	defer cancel()

	_, failed := split(queryStores(ctx, w, bundleWait, func(ctx context.Context, s *configuredStore) (struct{}, error) {
		return struct{}{}, w.renewBundle(ctx, s)
	}))
	if err := errors.Join(failed...); err != nil {
		w.Log.Warn("cannot write the store's metadata cache; etcdha status and daemon startup will be slower", "error", err)
	}
}

func (w *Worker) renewBundle(ctx context.Context, s *configuredStore) error {
	if !isBucket(s.config) {
		return nil
	}

	v, err := w.openStore(ctx, s)
	if err != nil {
		return err
	}

	obsolete, err := v.RenewBundle(ctx, w.Now())
	w.removeBundles(ctx, v.Store, obsolete)
	return err
}

// removeBundles deletes old bundles. If this job's credentials do not allow deletion, the prune job deletes them later.
func (w *Worker) removeBundles(ctx context.Context, store storage.Store, bundles []storage.Object) {
	for _, o := range bundles {
		// Use DeleteAll even for one key, because Delete would wait for an object lock to expire.
		if err := storage.DeleteAll(ctx, store, []string{o.Key}); err != nil {
			w.Log.Debug("cannot remove an old metadata cache from the store", "error", err)
			return
		}
	}
}
