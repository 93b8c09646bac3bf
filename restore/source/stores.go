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
	// patience is how long a store may be silent after another one has answered. It allows for the retries of a request.
	patience = 20 * time.Second
	// maxWait limits the wait for a store that is only slow, as a distant one with many backups is.
	maxWait = 5 * time.Minute
)

// Stores are the stores of one cluster. They are read concurrently. A failing or hanging store does not affect the others.
type Stores struct {
	Open   []Store  // in the order of the configuration, which decides between equal copies
	Failed []Passed // they are not asked again
	// Limit is how long a store may take for each question. With 0, it is given up only if another one has answered.
	Limit time.Duration
	Log   *slog.Logger
}

// A Store is an open store.
type Store struct {
	URL     string // as the user has given it
	Catalog *snapshot.Catalog
}

// Passed is a store that has failed, or a backup in it that was not chosen although its date is later.
type Passed struct {
	URL string // of the store
	ID  string // of the backup; "" for the store as a whole
	// Reason names the backup. It can be [snapshot.ErrUnreadable], [snapshot.ErrMisdated] and [storage.ErrUnavailable].
	Reason error
}

// WarnOfPassed warns of each store and each backup that was passed over.
func WarnOfPassed(log *slog.Logger, passed []Passed) {
	for _, p := range passed {
		if p.ID == "" {
			log.Warn("skipping a store that may have newer data", "store", Place(p.URL), "error", p.Reason)
		} else {
			log.Warn("skipping a backup", "store", Place(p.URL), "reason", p.Reason)
		}
	}
}

// Add opens stores. It returns an error if none could be opened.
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
// s.Failed, and returns an error if none is left.
func Read[T any](ctx context.Context, s *Stores, read func(context.Context, Store) (T, error)) (results []T, _ error) {
	var open []Store
	for i, r := range ask(ctx, s, read) {
		if r.err != nil {
			s.Failed = append(s.Failed, Passed{URL: s.Open[i].URL, Reason: r.err})
		} else {
			open, results = append(open, s.Open[i]), append(results, r.value)
		}
	}
	s.Open = open
	if len(open) == 0 {
		return nil, joinReasons(s.Failed)
	}
	return results, ctx.Err()
}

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

type reply[T any] struct {
	value T
	err   error
}

// ask calls read for all open stores at the same time. It abandons a call that hangs, as on a dead network file system.
func ask[T any](ctx context.Context, s *Stores, read func(context.Context, Store) (T, error)) []reply[T] {
	if len(s.Open) == 1 && s.Limit == 0 { // nothing is gained by abandoning it, and its own error says more
		value, err := read(ctx, s.Open[0])
		return []reply[T]{{value, err}}
	}
	answered, hasAnswered := context.WithCancel(ctx)
	defer hasAnswered()
	replies := make([]reply[T], len(s.Open))
	var asking sync.WaitGroup
	for i, store := range s.Open {
		asking.Go(func() {
			limited, cancel := s.limit(ctx, store, answered.Done())
			defer cancel()
			value, err := timer.Within(limited, s.Log, 0, func() (T, error) { return read(limited, store) })
			switch {
			case err == nil:
				hasAnswered()
			case ctx.Err() != nil:
				err = ctx.Err()
			case limited.Err() != nil:
				err = fmt.Errorf("%s: %w: no answer in %s", Place(store.URL), storage.ErrUnavailable, cmp.Or(s.Limit, patience))
			}
			replies[i] = reply[T]{value, err}
		})
	}
	asking.Wait()
	return replies
}

// limit returns a context that ends when a store is given up. A slow store may have the newest data, so it gets more time while it
// answers a small request.
func (s *Stores) limit(ctx context.Context, store Store, answered <-chan struct{}) (context.Context, context.CancelFunc) {
	if s.Limit > 0 {
		return context.WithTimeout(ctx, s.Limit)
	}
	ctx, cancel := context.WithCancel(ctx)
	probed := *cmp.Or(store.Catalog, new(snapshot.Catalog)) // a copy, because the question may change it
	go func() {
		defer cancel()
		<-answered
		for range maxWait / (patience / 2) {
			if timer.Sleep(ctx, patience/2) != nil || !s.responds(ctx, &probed) {
				return
			}
		}
	}()
	return ctx, cancel
}

// responds reports whether a store begins a listing in time. One that is not open yet gets that time, too.
func (s *Stores) responds(ctx context.Context, c *snapshot.Catalog) bool {
	ctx, cancel := context.WithTimeout(ctx, patience/2)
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

// Place returns the URL of a store for a message. A URL that was refused can have a secret as its user or in its query.
func Place(url string) string {
	scheme, rest, isURL := strings.Cut(url, "://")
	if !isURL {
		return url
	}
	rest, _, _ = strings.Cut(rest, "?")
	return scheme + "://" + rest[strings.LastIndex(rest, "@")+1:]
}
