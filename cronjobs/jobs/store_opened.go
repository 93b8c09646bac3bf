package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// openedStore is an open store with the catalog of its backups.
type openedStore struct {
	*snapshot.Catalog
	name  string // the store's name in the configuration
	cache *cache
	calls *callTracker

	// raw is the underlying store, without the wrappers that detect hangs and reveal deleted object versions. It gives
	// access to the optional interfaces of buckets. A bucket has its own timeouts.
	raw storage.Store

	// uncached is like the catalog's store, but its listings bypass the cache.
	uncached storage.Store

	hasLocks bool // whether the store's URL enables object locks
}

// wrapError adds the name of the store to an error.
func (v *openedStore) wrapError(err error) error { return withStoreName(v.name, err) }

// newestInLineage returns the newest backup from the current history (lineage) of the cluster that member m belongs to,
// or nil.
func (v *openedStore) newestInLineage(ctx context.Context, m *snapshot.Member) (*snapshot.Backup, error) {
	own, err := v.Whose(ctx, m, nil)
	if err != nil {
		return nil, err
	}
	return own.Newest, nil
}

// listChecked lists the backups. It returns an error if the store has unexpectedly become empty.
func (v *openedStore) listChecked(ctx context.Context) ([]snapshot.Listing, error) {
	all, err := v.Index(ctx)
	if err != nil {
		return nil, err
	}
	return all, v.checkEmpty(ctx, all)
}

// checkEmpty returns an error if the store had backups and is now empty, which suggests that the wrong file system is
// mounted. A store that still has a change log passes the check.
func (v *openedStore) checkEmpty(ctx context.Context, listed []snapshot.Listing) error {
	_, seen := v.cache.contents()
	hadBackups := len(seen) > 0 || v.cache.ownership().Lineage != "" // a single run reads only the newest backups
	if len(listed) > 0 || !hadBackups {
		return nil
	}

	had := "backups"
	if len(seen) > 0 {
		had = english.Plural(len(seen), "backup", "")
	}

	if captured, err := changelog.Exists(ctx, v.Store, v.Cluster); captured || err != nil {
		return err
	}
	return fail.WithHint(
		fmt.Errorf("%w: it is empty, but had %s when it was last read", storage.ErrUnavailable, had),
		"check that the right file system is mounted; if the backups were removed on purpose, restart the daemon")
}

// checkMount returns an error if an empty disk has replaced the store's disk. It first checks whether the newest known
// backup still exists. Only if that backup is gone does it list the whole store.
func (v *openedStore) checkMount(ctx context.Context) error {
	_, seen := v.cache.contents()
	if len(seen) == 0 {
		return nil
	}

	gone, err := v.Gone(ctx, seen[len(seen)-1].manifest)
	if gone {
		_, err = v.listChecked(ctx)
	}
	return err
}

// openStore opens a store of the cluster.
func (w *Worker) openStore(ctx context.Context, s *configuredStore) (*openedStore, error) {
	store, err := w.Stores.open(ctx, s.config, w.Options)
	if err != nil {
		return nil, err
	}

	v := &openedStore{
		Catalog:  w.catalog(store),
		name:     s.config.Name,
		cache:    s.cache,
		calls:    store.calls,
		raw:      store.Store,
		uncached: store,
		hasLocks: s.config.LockFor() > 0,
	}
	v.Store = budgetedStore{store, s.cache.listings}

	if _, ok := v.raw.(storage.Versioner); ok {
		v.Store = s.cache.hidden.Show(v.Store)
		v.uncached = s.cache.hidden.Show(store)
	}
	return v, nil
}

// catalog returns the catalog of a store, with the keys of the cluster.
func (w *Worker) catalog(store storage.Store) *snapshot.Catalog {
	return &snapshot.Catalog{
		Store: store, Cluster: w.cluster.Name, VerifyKeys: w.verifyKeys, Identities: w.identities, Now: w.Now, Log: w.Log,
		Connect: func(ctx context.Context) (*snapshot.Cluster, error) {
			return w.connectWithin(ctx, w.etcd.CommandTimeout)
		},
	}
}

// openStores opens all stores of the cluster. It returns the opened stores, and an error for each store that failed.
func (w *Worker) openStores(ctx context.Context) (open []*openedStore, failed []error) {
	return split(queryStores(ctx, w, storeWait, w.openStore))
}

// forEachStore calls do for each store in order, and combines the summaries and errors, labeled with the store names. A
// failure of one store does not affect the others. Each store gets an equal share of the remaining time. The listings
// that the callback requests bypass the cache.
//
// Each store is a [cronjobs.Step] of the run, so a retry skips the stores that are done.
func (w *Worker) forEachStore(ctx context.Context, run cronjobs.Run, do storeFunc) (string, error) {
	stores, failed := w.openStores(ctx)
	var done []string

	for i, v := range stores {
		share, cancel := w.shareTime(ctx, len(stores)-i)
		summary, err := cronjobs.Step(run, "store "+v.name, func() (string, error) { return w.inStore(share, v, do) })
		late := share.Err() != nil
		cancel()

		if err == nil || summary != "" {
			done = append(done, v.name+": "+summary)
		}
		if err != nil && late && ctx.Err() == nil {
			err = fmt.Errorf("this store did not finish in time (each store gets a share of the job's deadline): %w", err)
		}
		if err != nil {
			failed = append(failed, v.wrapError(err))
		}

		if ctx.Err() != nil { // add ctx.Err explicitly, because stores report cancellation as a different error
			return strings.Join(done, "; "), errors.Join(append(failed, ctx.Err())...)
		}
	}

	return strings.Join(done, "; "), errors.Join(failed...)
}

// storeFunc does the work of a job in one store.
type storeFunc func(context.Context, *openedStore) (summary string, err error)

// inStore calls do with fresh listings of the store.
func (w *Worker) inStore(ctx context.Context, v *openedStore, do storeFunc) (summary string, err error) {
	defer fail.Recover(w.Log, &err)

	v.Store = v.uncached
	v.cache.listings.invalidate(w.Now()) // make findHidden use a fresh listing
	defer func() { v.cache.listings.invalidate(w.Now()) }()

	w.findHidden(ctx, v)
	summary, err = do(ctx, v)
	if errors.Is(err, seal.ErrNoIdentity) { // do not retry: the next attempt would use the same keys
		err = fail.As(fail.ErrUsage, err)
	}
	return summary, err
}

// conclude stores a report like [snapshot.Catalog.Conclude], unless an earlier attempt of the run has stored it.
func (v *openedStore) conclude(ctx context.Context, run cronjobs.Run, b *snapshot.Backup, r snapshot.Report) error {
	_, err := cronjobs.Step(run, v.step("report", b.ID), func() (struct{}, error) { return struct{}{}, v.Conclude(ctx, b, r) })
	return err
}

// step returns the name of a [cronjobs.Step] that does something with an item of this store.
func (v *openedStore) step(action, item string) string { return action + " " + item + " in " + v.name }

// shareTime returns a context that expires after 1/n of the time left in ctx.
func (w *Worker) shareTime(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	ends, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, ends.Sub(w.Now())/time.Duration(n))
}
