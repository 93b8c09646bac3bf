package jobs

import (
	"context"
	"errors"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// shelf is a configured store of the cluster, with its last known contents.
type shelf struct {
	config config.Store
	cache  *cache
}

// storeWait limits a small request to a store. It is shorter than the timeouts of all callers that ask several
// stores, so that they still get the answers of the others if one hangs.
const storeWait = 8 * time.Second

// lookWait limits how long a caller waits until the contents of a store are read. It is shorter than the timeouts of
// the callers. What was read by then is not read again.
const lookWait = 25 * time.Second

// answer is the result from one store.
type answer[T any] struct {
	value T
	err   error // names the store
}

// ask calls question for all stores concurrently, and returns the answers in the order of the configuration. A call
// that exceeds wait is abandoned, even if it hangs on a mount and cannot be interrupted.
func ask[T any](ctx context.Context, w *Worker, wait time.Duration, question func(context.Context, *shelf) (T, error)) []answer[T] {
	answers := make([]answer[T], len(w.shelves))
	var asking fail.Group
	for i, s := range w.shelves {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, wait)
			defer cancel()
			value, err := within(ctx, w.Log, 0, func() (T, error) { return question(ctx, s) })
			answers[i] = answer[T]{value, inNamed(s.config.Name, err)}
		})
	}
	asking.Wait()
	return answers
}

// AskStores calls question for all stores of a cluster concurrently, each for a few seconds at most. It needs none of the cluster's
// keys. It returns the answers in the order of the configuration, and an error only if there is none.
func AskStores[T any](ctx context.Context, c config.Cluster, o Options,
	question func(ctx context.Context, store string, catalog *snapshot.Catalog) (T, error),
) ([]T, error) {
	w := &Worker{Options: o, cluster: c}
	if w.Stores == nil {
		w.Stores = NewStores()
	}
	for _, s := range c.Stores {
		w.shelves = append(w.shelves, &shelf{config: s})
	}
	answers, failed := split(ask(ctx, w, storeWait, func(ctx context.Context, s *shelf) (none T, _ error) {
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
func split[T any](answers []answer[T]) (values []T, failed []error) {
	for _, a := range answers {
		if a.err != nil {
			failed = append(failed, a.err)
		} else {
			values = append(values, a.value)
		}
	}
	return values, failed
}

// anyShelf calls see with the backups of each store that can be read. It returns an error only if there is none.
func (w *Worker) anyShelf(ctx context.Context, see func([]*known)) error {
	seen, failed := split(ask(ctx, w, lookWait, func(ctx context.Context, s *shelf) ([]*known, error) {
		_, all, err := w.backups(ctx, s)
		return all, err
	}))
	if len(seen) == 0 {
		return inStore(errors.Join(failed...))
	}
	for _, all := range seen {
		see(all)
	}
	for _, err := range failed {
		w.Log.Warn("cannot read a store", "error", err)
	}
	return nil
}
