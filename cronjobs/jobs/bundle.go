package jobs

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/internal/bundle"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// alwaysRead is the number of newest backups whose metadata is always read from the original files, never from the bundle (the
// metadata cache). It is 2 because a restore uses the newest backup, and falls back to the second newest.
const alwaysRead = 2

// bundleWait limits the time to write a bundle. The first bundle of a store needs one request per metadata file.
const bundleWait = 5 * time.Minute

// useBundle makes the store serve metadata files from a bundle (one object that caches all of them) where possible. Call it
// before listing the backups.
func (v *openedStore) useBundle() *bundle.Store {
	b := bundle.Wrap(v.Store, v.Cluster)
	v.Store = b
	return b
}

// loadBundle loads a store's bundle, except for the entries of the newest backups. A failure is only logged, because
// the original files are read instead.
func (w *Worker) loadBundle(ctx context.Context, b *bundle.Store, listed []snapshot.Listing) {
	if err := b.Load(ctx); err != nil && ctx.Err() == nil {
		w.Log.Info("cannot read the store's metadata cache; reading each metadata file separately", "store", b.String(), "error", err)
	}

	var ids []string
	for _, l := range listed {
		if began, ok := l.Began(); ok && !w.isFuture(began) {
			ids = append(ids, l.ID)
		}
	}

	slices.Sort(ids)
	for _, id := range ids[max(0, len(ids)-alwaysRead):] {
		b.Drop(id)
	}
}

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

	b := v.useBundle()
	listed, err := v.Index(ctx)
	if len(listed) < bundle.Worthwhile {
		return err
	}

	older, err := b.Bundles(ctx)
	if err != nil {
		return err
	}
	if !b.IsOutdated(older) {
		w.removeBundles(ctx, b.Store, older[:max(0, len(older)-1)])
		return nil
	}

	if _, err := w.readChanged(ctx, v, b, listed, nil); err != nil {
		return err
	}

	err = b.Save(ctx, w.Now())
	switch {
	case err == nil:
		w.removeBundles(ctx, b.Store, older)
	case !errors.Is(err, storage.ErrExist): // ErrExist means that a concurrent job has saved the bundle
		return err
	}
	return nil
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
