package jobs

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/probe"
)

// Probe opens a store and checks it with [probe.Run]. It returns soon after ctx has ended, even if the store hangs on a
// mount and cannot be interrupted. found is never called concurrently, and not after Probe has returned.
func Probe(ctx context.Context, c config.Store, o Options, found func(storage.Finding)) error {
	store, err := openAnswering(ctx, c, o)
	if err != nil {
		return err
	}

	var mu sync.Mutex
	hasReturned := false
	report := func(f storage.Finding) {
		mu.Lock()
		defer mu.Unlock()
		if !hasReturned {
			found(f)
		}
	}

	_, err = callOrAbandon(ctx, o.Log, o.Stores.grace, func() (struct{}, error) {
		return struct{}{}, probe.Run(ctx, store.Store, probe.Options{Now: o.Now, Random: o.Random, Found: report})
	})

	mu.Lock()
	defer mu.Unlock()
	hasReturned = true

	if err != nil {
		return fmt.Errorf("check the store: %w", err)
	}
	return nil
}

// firstRequestTimeout is the timeout of a probe's first request. Without it, every check of an unresponsive store would wait
// for all retries.
const firstRequestTimeout = 30 * time.Second

func openAnswering(ctx context.Context, c config.Store, o Options) (*watchedStore, error) {
	ctx, cancel := context.WithTimeout(ctx, firstRequestTimeout)
	defer cancel()

	return callOrAbandon(ctx, o.Log, 0, func() (*watchedStore, error) {
		store, err := o.Stores.open(ctx, c, o)
		if err != nil {
			return nil, err
		}

		_, _ = changelog.Exists(ctx, store.Store, "default") // any response is enough; the probe itself reports errors
		if ctx.Err() != nil {
			return nil, noResponseError(ctx)
		}
		return store, nil
	})
}
