package jobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// vault is an open store with the catalog of its backups.
type vault struct {
	*snapshot.Catalog
	name  string // the store's name in the configuration
	cache *cache
	calls *calls

	// raw is the underlying store, without hidden objects or hang detection. It gives access to the optional interfaces
	// of buckets, which have their own timeouts.
	plain storage.Store

	// uncached is like the catalog's store, but its listings bypass the cache.
	exact storage.Store

	locks bool // whether the store's URL enables object locks
}

// failed adds the name of the store to an error.
func (v *vault) failed(err error) error { return inNamed(v.name, err) }

// newestInLineage returns the newest backup in the current lineage of m's cluster, or nil.
func (v *vault) continued(ctx context.Context, m *snapshot.Member) (*snapshot.Backup, error) {
	own, err := v.Whose(ctx, m, nil)
	if err != nil {
		return nil, err
	}
	return own.Newest, nil
}

// listChecked lists the backups. It returns an error if the store has unexpectedly become empty.
func (v *vault) index(ctx context.Context) ([]snapshot.Listing, error) {
	all, err := v.Index(ctx)
	if err != nil {
		return nil, err
	}
	return all, v.checkEmpty(ctx, all)
}

// checkEmpty returns an error if the store had backups and is now empty, which suggests that the wrong file system is
// mounted. A store that still has a change log passes the check.
func (v *vault) checkEmpty(ctx context.Context, listed []snapshot.Listing) error {
	_, seen := v.cache.last()
	if len(listed) > 0 || len(seen) == 0 {
		return nil
	}

	if captured, err := changelog.Exists(ctx, v.Store, v.Cluster); captured || err != nil {
		return err
	}
	return fail.WithHint(fmt.Errorf("%w: it is empty, but had %s when it was last read", storage.ErrUnavailable, text.Count(len(seen), "backup")),
		"check that the right file system is mounted; if the backups were removed on purpose, restart the daemon")
}

// checkMount returns an error if an empty disk has replaced the store's disk. It lists all backups only if the newest
// cached backup is gone.
func (v *vault) checkMount(ctx context.Context) error {
	_, seen := v.cache.last()
	if len(seen) == 0 {
		return nil
	}

	gone, err := v.Gone(ctx, seen[len(seen)-1].manifest)
	if gone {
		_, err = v.index(ctx)
	}
	return err
}

// vault opens a store of the cluster.
func (w *Worker) vault(ctx context.Context, s *shelf) (*vault, error) {
	store, err := w.Stores.open(ctx, s.config, w.Options)
	if err != nil {
		return nil, err
	}

	v := &vault{
		Catalog: w.catalog(store),
		name:    s.config.Name,
		cache:   s.cache,
		calls:   store.calls,
		plain:   store.Store,
		exact:   store,
		locks:   s.config.LockFor() > 0,
	}
	v.Store = budgetedStore{store, s.cache.listings}

	if _, ok := v.plain.(storage.Versioner); ok {
		v.Store = s.cache.hidden.Show(v.Store)
		v.exact = s.cache.hidden.Show(store)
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
func (w *Worker) vaults(ctx context.Context) (open []*vault, lost []error) {
	return split(ask(ctx, w, storeWait, w.vault))
}

// forEachStore calls do for each store in order, and combines the summaries and errors, labeled with the store names. A
// failure of one store does not affect the others. Each store gets an equal share of the remaining time. Listings
// within do bypass the cache.
func (w *Worker) eachVault(ctx context.Context, do func(context.Context, *vault) (summary string, err error)) (string, error) {
	vaults, failed := w.vaults(ctx)
	var done []string

	for i, v := range vaults {
		share, cancel := w.share(ctx, len(vaults)-i)
		summary, err := contained(w.Log, func() (string, error) {
			v.Store = v.exact
			v.cache.listings.changed(w.Now()) // make findHidden use a fresh listing
			defer func() { v.cache.listings.changed(w.Now()) }()

			w.findHidden(share, v)
			return do(share, v)
		})
		if errors.Is(err, seal.ErrNoIdentity) { // do not retry: the next attempt would use the same keys
			err = fail.As(fail.ErrUsage, err)
		}
		late := share.Err() != nil
		cancel()

		if err == nil || summary != "" {
			done = append(done, v.name+": "+summary)
		}
		if err != nil && late && ctx.Err() == nil {
			err = fmt.Errorf("this store did not finish in time (each store gets a share of the job's deadline): %w", err)
		}
		if err != nil {
			failed = append(failed, v.failed(err))
		}

		if ctx.Err() != nil { // add ctx.Err explicitly, because stores report cancellation as a different error
			return strings.Join(done, "; "), errors.Join(append(failed, ctx.Err())...)
		}
	}

	return strings.Join(done, "; "), errors.Join(failed...)
}

// shareTime returns a context that expires after 1/n of the time left in ctx.
func (w *Worker) share(ctx context.Context, n int) (context.Context, context.CancelFunc) {
	ends, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, ends.Sub(w.Now())/time.Duration(n))
}
