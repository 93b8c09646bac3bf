package jobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// configuredStore is a store from the cluster's configuration, with its cached contents.
type configuredStore struct {
	config config.Store
	cache  *cache
}

// storeWait is the timeout of a small request to a store. It is shorter than the callers' own timeouts, so that callers
// still get results from the other stores if one store hangs.
const storeWait = 8 * time.Second

// scanWait is the timeout for reading the list of backups in a store. It is shorter than the callers' own timeouts.
// Backups that were read before the timeout stay cached.
const scanWait = 25 * time.Second

// storeResult is the result from one store.
type storeResult[T any] struct {
	value T
	err   error // includes the name of the store
}

// queryStores calls query for all stores concurrently, and returns the results in configuration order. A call that
// takes longer than wait is abandoned, even if it hangs on a mount and cannot be interrupted.
func queryStores[T any](
	ctx context.Context, w *Worker, wait time.Duration, query func(context.Context, *configuredStore) (T, error),
) []storeResult[T] {
	results := make([]storeResult[T], len(w.configured))
	var asking fail.Group
	for i, s := range w.configured {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, wait)
			defer cancel()

			value, err := callOrAbandon(ctx, w.Log, 0, func() (T, error) { return query(ctx, s) })
			results[i] = storeResult[T]{value, withStoreName(s.config.Name, err)}
		})
	}

	asking.Wait()
	return results
}

// AskStores calls question for all stores of a cluster concurrently, with a timeout of a few seconds. It needs none of
// the cluster's keys. It returns the successful results in configuration order, and fails only if every store fails.
func AskStores[T any](ctx context.Context, c config.Cluster, o Options,
	question func(ctx context.Context, store string, catalog *snapshot.Catalog) (T, error),
) ([]T, error) {
	w := &Worker{Options: o, cluster: c}
	if w.Stores == nil {
		w.Stores = NewStores()
	}
	for _, s := range c.Stores {
		w.configured = append(w.configured, &configuredStore{config: s})
	}

	answers, failed := split(queryStores(ctx, w, storeWait, func(ctx context.Context, s *configuredStore) (none T, _ error) {
		store, err := w.Stores.open(ctx, s.config, w.Options)
		if err != nil {
			return none, err
		}
		return question(ctx, s.config.Name, &snapshot.Catalog{Store: store, Cluster: c.Name, Now: w.Now, Log: w.Log})
	}))
	if len(answers) == 0 {
		return nil, errors.Join(failed...)
	}
	return answers, nil
}

// split separates the values from the errors.
func split[T any](answers []storeResult[T]) (values []T, failed []error) {
	for _, a := range answers {
		if a.err != nil {
			failed = append(failed, a.err)
		} else {
			values = append(values, a.value)
		}
	}
	return values, failed
}

// visitBackups calls visit with the backups of each readable store. It returns an error only if no store is readable.
func (w *Worker) visitBackups(ctx context.Context, visit func([]*cachedBackup)) error {
	seen, failed := split(queryStores(ctx, w, scanWait, func(ctx context.Context, s *configuredStore) ([]*cachedBackup, error) {
		_, all, err := w.backups(ctx, s)
		return all, err
	}))
	if len(seen) == 0 {
		return asStoreError(errors.Join(failed...))
	}

	for _, all := range seen {
		visit(all)
	}
	for _, err := range failed {
		w.Log.Warn("cannot read a store", "error", err)
	}
	return nil
}
