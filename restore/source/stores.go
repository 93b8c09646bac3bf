package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

const (
	// unresponsiveTimeout is how long a store may stay unresponsive after another store has answered. It leaves time to retry a
	// request.
	unresponsiveTimeout = 20 * time.Second

	// slowStoreTimeout limits the wait for a store that responds but is slow, such as a distant store with many backups.
	slowStoreTimeout = 5 * time.Minute
)

// Stores are the stores of one cluster. They are read concurrently. A failing or hanging store does not affect the others.
type Stores struct {
	// Open lists the usable stores in the order of the configuration. Among equal copies, the first store wins.
	Open []Store

	// Failed lists the stores that have failed. They are not queried again.
	Failed []Passed

	// Limit is the timeout for each query of a store. If Limit is 0, there is no fixed timeout: a slow store is given up on
	// only after some other store has answered.
	Limit time.Duration

	Log *slog.Logger
}

// A Store is an open store.
type Store struct {
	URL     string // as the user has given it
	Catalog *snapshot.Catalog
}

// Passed describes a store that was skipped because it failed, or a backup that was skipped although it has a later date
// than the chosen backup.
type Passed struct {
	URL string // the store's URL
	ID  string // the backup's ID, or "" if the whole store was skipped

	// Reason says why the store or backup was skipped, and includes the ID of a backup. It may wrap
	// [snapshot.ErrUnreadable], [snapshot.ErrMisdated] or [storage.ErrUnavailable].
	Reason error
}

// WarnOfPassed logs a warning for each skipped store and each skipped backup.
func WarnOfPassed(log *slog.Logger, passed []Passed) {
	for _, p := range passed {
		if p.ID == "" {
			log.Warn("skipping a store that may have newer data", "store", Place(p.URL), "error", p.Reason)
		} else {
			log.Warn("skipping a backup", "store", Place(p.URL), "reason", p.Reason)
		}
	}
}

// Add opens the stores at urls. It returns an error if no store could be opened.
func (s *Stores) Add(ctx context.Context, urls []string, open func(context.Context, string) (*snapshot.Catalog, error)) error {
	for _, url := range urls {
		s.Open = append(s.Open, Store{URL: url})
	}

	var err error
	s.Open, err = Read(ctx, s, func(ctx context.Context, store Store) (_ Store, err error) {
		store.Catalog, err = open(ctx, store.URL)
		return store, err
	})
	return err
}

// Read calls read for each open store, and returns the results in the order of s.Open. It moves the stores that fail to
// s.Failed, and returns an error if no store is left.
func Read[T any](ctx context.Context, s *Stores, read func(context.Context, Store) (T, error)) (results []T, _ error) {
	var open []Store
	for i, r := range callAll(ctx, s, read) {
		if r.err != nil {
			s.Failed = append(s.Failed, Passed{URL: s.Open[i].URL, Reason: r.err})
		} else {
			open = append(open, s.Open[i])
			results = append(results, r.value)
		}
	}

	s.Open = open
	if len(open) == 0 {
		return nil, joinReasons(s.Failed)
	}
	return results, ctx.Err()
}

// joinReasons combines the reasons for skipping stores into one error.
func joinReasons(all []Passed) error {
	if len(all) == 1 {
		return all[0].Reason
	}

	var reasons []error
	for _, p := range all {
		reasons = append(reasons, p.Reason)
	}
	return cmp.Or(errors.Join(reasons...), fail.Usagef("no store given"))
}

// A reply holds the return values of a call to one store.
type reply[T any] struct {
	value T
	err   error
}

// callAll calls read for all open stores concurrently. It abandons a call that hangs, for example on a dead network file
// system.
func callAll[T any](ctx context.Context, s *Stores, read func(context.Context, Store) (T, error)) []reply[T] {
	// A single store is never abandoned: no other store can answer instead, and its own error is more useful than a
	// timeout.
	if len(s.Open) == 1 && s.Limit == 0 {
		value, err := read(ctx, s.Open[0])
		return []reply[T]{{value, err}}
	}

	answered, markAnswered := context.WithCancel(ctx)
	defer markAnswered()

	replies := make([]reply[T], len(s.Open))
	var wg sync.WaitGroup
	for i, store := range s.Open {
		wg.Go(func() {
			limited, cancel := s.queryContext(ctx, store, answered.Done())
			defer cancel()

			value, err := timer.Within(limited, s.Log, 0, func() (T, error) { return read(limited, store) })
			switch {
			case err == nil:
				markAnswered()
			case ctx.Err() != nil:
				err = ctx.Err()
			case limited.Err() != nil:
				err = fmt.Errorf("%s: %w: no answer in %s", Place(store.URL), storage.ErrUnavailable, cmp.Or(s.Limit, unresponsiveTimeout))
			}
			replies[i] = reply[T]{value, err}
		})
	}

	wg.Wait()
	return replies
}

// queryContext returns a context that ends when the store should be abandoned. A slow store may have the newest data, so it gets
// more time as long as it responds to a small probe request.
func (s *Stores) queryContext(ctx context.Context, store Store, answered <-chan struct{}) (context.Context, context.CancelFunc) {
	if s.Limit > 0 {
		return context.WithTimeout(ctx, s.Limit)
	}

	ctx, cancel := context.WithCancel(ctx)
	probed := *cmp.Or(store.Catalog, new(snapshot.Catalog)) // a copy, because the query may modify the catalog
	go func() {
		defer cancel()
		<-answered
		for range slowStoreTimeout / (unresponsiveTimeout / 2) {
			if timer.Sleep(ctx, unresponsiveTimeout/2) != nil || !s.responds(ctx, &probed) {
				return
			}
		}
	}()
	return ctx, cancel
}

// responds reports whether a store begins to answer a list request within half of unresponsiveTimeout. If the store has not
// been opened yet, responds waits for that long and returns false.
func (s *Stores) responds(ctx context.Context, c *snapshot.Catalog) bool {
	ctx, cancel := context.WithTimeout(ctx, unresponsiveTimeout/2)
	defer cancel()

	if c.Store == nil {
		<-ctx.Done()
		return false
	}

	ok, _ := timer.Within(ctx, s.Log, 0, func() (bool, error) {
		for _, err := range storage.ListDir(ctx, c.Store, c.Cluster+"/") {
			return err == nil, nil
		}
		return true, nil
	})
	return ok
}

// Place returns the URL of a store for use in messages. It removes the user and the query, because these parts of an
// invalid URL may contain a secret.
func Place(url string) string {
	scheme, rest, isURL := strings.Cut(url, "://")
	if !isURL {
		return url
	}
	rest, _, _ = strings.Cut(rest, "?")
	return scheme + "://" + rest[strings.LastIndex(rest, "@")+1:]
}
