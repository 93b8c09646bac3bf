package jobs

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// smallReads limits how many small objects all workers of a daemon read concurrently. A large fleet then opens no more connections
// than one command.
const smallReads = storage.ParallelReads

// Stores manages the open stores of all workers of a daemon. A bucket is opened once, and all clusters share its
// connections, its session and its rate limit. A directory is opened for each use, because another file system may have
// been mounted there.
//
// A hung store gets no requests from any cluster until it responds again; see [callTracker].
//
// A store is dropped when no worker uses it. Otherwise a long-running daemon would leak a store each time a key or
// region changes in its configuration.
type Stores struct {
	openStore   func(context.Context, config.Store, func() time.Time, io.Reader) (storage.Store, error)
	log         atomic.Pointer[slog.Logger] // the daemon's logger, for warnings from the stores
	reads       chan struct{}               // semaphore that limits concurrent reads of small objects
	grace       time.Duration               // defaults to hangGrace; overridden in tests
	idleTimeout func(config.Store) time.Duration
	keysWait    time.Duration // defaults to the constant keysWait; overridden in tests

	mu      sync.Mutex
	users   map[storeKey]int // number of workers that use each store
	buckets map[storeKey]*watchedStore
	stale   map[storeKey]bool                       // buckets to be opened again
	opening map[storeKey]*timer.Call[*watchedStore] // open calls in progress, shared by concurrent callers

	// calls holds the call tracker of each store. The pointers are weak, so this map alone keeps no tracker alive. A
	// call in progress does keep its tracker alive, even after the last worker has closed.
	calls map[storeKey]weak.Pointer[callTracker]

	// files tracks reads of key files and other local files. The map key is the cluster name plus a description of the files.
	files map[string]*callTracker
}

// NewStores returns a Stores without open stores.
func NewStores() *Stores {
	s := &Stores{
		reads:       make(chan struct{}, smallReads),
		grace:       hangGrace,
		idleTimeout: idleTimeoutFor,
		keysWait:    keysWait,
		users:       make(map[storeKey]int),
		buckets:     make(map[storeKey]*watchedStore),
		stale:       make(map[storeKey]bool),
		opening:     make(map[storeKey]*timer.Call[*watchedStore]),
		calls:       make(map[storeKey]weak.Pointer[callTracker]),
		files:       make(map[string]*callTracker),
	}

	// A missing directory is never created: if the backup disk is not mounted, backups must not fill the underlying file system.
	s.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
		return kinds.Open(ctx, c.URL, false, storage.OpenOptions{Now: now, Random: random, Secrets: c.Secrets(), Log: s.log.Load()})
	}
	return s
}

// dirIdleTimeout is how long a call to a directory store may go without progress. It allows for syncing a large file to
// a slow disk.
const dirIdleTimeout = 5 * time.Minute

// idleTimeoutFor returns how long a call to a store may go without progress. It returns 0, meaning no limit, for a
// bucket. A bucket client monitors its own connections, with the timeouts from its URL.
func idleTimeoutFor(c config.Store) time.Duration {
	if isBucket(c) {
		return 0
	}
	return dirIdleTimeout
}

func isBucket(c config.Store) bool { return !c.IsDirectory() }

// storeKey identifies a store by its URL and credentials, so that a store configured under two names is opened once.
type storeKey struct{ url, secrets string }

func keyOf(c config.Store) storeKey {
	return storeKey{url: c.URL, secrets: fmt.Sprintf("%q", c.Secrets())} // fmt sorts the keys of a map
}

// addUsers adds delta, which is 1 or -1, to the reference count of each store. It drops stores that are no longer used.
func (s *Stores) addUsers(stores []config.Store, delta int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range stores {
		key := keyOf(c)
		s.users[key] += delta
		if s.users[key] == 0 {
			delete(s.users, key)
			delete(s.buckets, key)
			delete(s.stale, key)
		}
	}

	maps.DeleteFunc(s.calls, func(_ storeKey, k weak.Pointer[callTracker]) bool { return k.Value() == nil })
}

// Renew marks each bucket to be reopened on its next use, which rereads its CA and key files. If reopening fails, the
// old connection stays in use.
func (s *Stores) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.buckets {
		s.stale[key] = true
	}
}

// open opens a store, or returns an error if the store has a hung call. A hung store is occasionally reopened in the
// background, to detect whether it has recovered.
func (s *Stores) open(ctx context.Context, c config.Store, o Options) (*watchedStore, error) {
	key := keyOf(c)

	s.mu.Lock()
	k := s.calls[key].Value()
	if k == nil {
		k = s.newTracker(c, o)
	}

	store := s.buckets[key]
	stale := s.stale[key]
	opening := s.opening[key]
	since := k.hungSince()
	isHung := !since.IsZero()
	isUsable := store != nil && !stale && !isHung
	needsOpen := opening == nil && !isUsable
	if needsOpen && (!isHung || k.claimRetry()) {
		opening = timer.Start(func() (*watchedStore, error) { return s.openNow(context.WithoutCancel(ctx), c, o, k, isHung) })
		s.opening[key] = opening
		delete(s.stale, key)
	}
	s.mu.Unlock()

	switch {
	case isHung:
		return nil, k.hangError(since)
	case store != nil && !stale:
		return store, nil
	}

	opened, err := await(ctx, opening, 0)
	if err != nil && store != nil {
		o.Log.Warn("cannot reopen a store, so etcdha keeps using the CA certificates and credentials that it read earlier",
			"store", c.Name, "error", err)
		return store, nil
	}
	return opened, err
}

func (s *Stores) newTracker(c config.Store, o Options) *callTracker {
	k := &callTracker{now: o.Now, log: o.Log, grace: s.grace, idleTimeout: s.idleTimeout(c), inFlight: make(map[*call]struct{})}
	s.calls[keyOf(c)] = weak.Make(k)
	return k
}

// openWait limits how long a store may take to open. Callers may stop waiting sooner.
const openWait = time.Minute

// openNow opens a store. wasHung means that earlier calls to the store have hung. In that case, openNow also sends a test
// request. If the store responds, it no longer counts as hung.
func (s *Stores) openNow(ctx context.Context, c config.Store, o Options, k *callTracker, wasHung bool) (*watchedStore, error) {
	ctx, cancel := context.WithTimeout(ctx, openWait)
	defer cancel()

	store, err := callTracked(ctx, k, cancel, func(*call) (storage.Store, error) {
		store, err := s.openStore(ctx, c, o.Now, o.Random)
		if err != nil || !wasHung {
			return store, err
		}

		// Request a single entry, to test whether the store responds.
		for _, err := range storage.ListDir(ctx, store, "") {
			return store, err
		}
		return store, nil
	})

	s.mu.Lock()
	defer s.mu.Unlock()

	key := keyOf(c)
	delete(s.opening, key)
	if err != nil {
		return nil, err
	}

	if wasHung {
		k = s.newTracker(c, o)
	}
	opened := &watchedStore{Store: store, calls: k}
	if isBucket(c) && s.users[key] > 0 {
		s.buckets[key] = opened
	}
	return opened, nil
}

// readSmall waits until fewer than smallReads reads are in progress, and then calls read. If read hangs, it stops
// counting toward that limit when ctx ends.
func readSmall[T any](ctx context.Context, w *Worker, read func() T) (T, error) {
	select {
	case w.Stores.reads <- struct{}{}:
	case <-ctx.Done():
		var none T
		return none, noResponseError(ctx)
	}
	defer func() { <-w.Stores.reads }()

	return callOrAbandon(ctx, w.Log, 0, func() (T, error) { return read(), nil })
}
