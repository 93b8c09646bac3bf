package jobs

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// smallReads limits how many small objects the workers of a daemon read concurrently. It is enough to hide the round
// trips to a remote store, and protects the store when the daemon of a large fleet starts.
const smallReads = 16

// Stores has the open stores of all workers of a daemon. A bucket is opened once for all its clusters, which
// share its connections, its session and its rate limit. A directory is opened for each use, since another file
// system may be mounted there.
//
// A store that hangs gets no requests, from any cluster, until it answers again; see [calls].
//
// A store that no worker uses any more is dropped. Otherwise a long-running daemon would keep one more with each new
// key or region in its configuration.
type Stores struct {
	openStore func(context.Context, config.Store, func() time.Time, io.Reader) (storage.Store, error)
	log       atomic.Pointer[slog.Logger] // of the daemon, for the warnings of stores
	reads     chan struct{}               // has an element for each small read
	grace     time.Duration               // lateAfter; tests change it
	silence   func(config.Store) time.Duration
	keysWait  time.Duration // keysWait; tests change it

	mu      sync.Mutex
	users   map[config.Store]int // number of workers
	buckets map[config.Store]*watched
	stale   map[config.Store]bool                  // buckets to be opened again
	opening map[config.Store]*timer.Call[*watched] // all callers wait for the same opening
	// calls are weak: current calls keep them alive, also after the last worker has closed.
	calls map[config.Store]weak.Pointer[calls]
	files map[string]*calls // reads of keys and other files of a cluster, by its name and what they are
}

// NewStores returns a Stores without open stores.
func NewStores() *Stores {
	s := &Stores{
		reads: make(chan struct{}, smallReads), grace: lateAfter, silence: maxSilence, keysWait: keysWait,
		users: make(map[config.Store]int), buckets: make(map[config.Store]*watched), stale: make(map[config.Store]bool), opening: make(map[config.Store]*timer.Call[*watched]),
		calls: make(map[config.Store]weak.Pointer[calls]), files: make(map[string]*calls),
	}
	s.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
		return kinds.Open(ctx, c.URL, false, storage.OpenOptions{Now: now, Random: random, Secrets: c.Secrets(), Log: s.log.Load()})
	}
	return s
}

// silentFor is how long a call to a directory may take without progress, such as the sync of a large file on a
// slow disk.
const silentFor = 5 * time.Minute

// maxSilence returns 0 for a bucket. A bucket has its own timeouts, which are part of its URL, and sees each byte on
// its connections.
func maxSilence(c config.Store) time.Duration {
	if isBucket(c) {
		return 0
	}
	return silentFor
}

func isBucket(c config.Store) bool { return !c.IsDirectory() }

// unnamed removes the name and the retention rules, so that a store with two names is the same store.
func unnamed(c config.Store) config.Store {
	c.Name = ""
	c.Keep = retention.Policy{}
	return c
}

// use changes the number of workers that use each of stores by 1 or -1.
func (s *Stores) use(stores []config.Store, by int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range stores {
		c = unnamed(c)
		if s.users[c] += by; s.users[c] == 0 {
			delete(s.users, c)
			delete(s.buckets, c)
			delete(s.stale, c)
		}
	}
	maps.DeleteFunc(s.calls, func(_ config.Store, k weak.Pointer[calls]) bool { return k.Value() == nil })
}

// Renew opens each bucket again with its next use, because the files with its CAs and keys are read only then. A bucket that
// cannot be opened again stays open as it was.
func (s *Stores) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.buckets {
		s.stale[c] = true
	}
}

// open opens a store, unless a call to it hangs. In that case it sometimes opens the store again in the background,
// to see whether that hangs as well.
func (s *Stores) open(ctx context.Context, c config.Store, o Options) (*watched, error) {
	name := c.Name
	c = unnamed(c)
	s.mu.Lock()
	k := s.calls[c].Value()
	if k == nil {
		k = s.newCalls(c, o)
	}
	store, stale, going := s.buckets[c], s.stale[c], s.opening[c]
	since := k.late()
	if going == nil && (store == nil || stale || !since.IsZero()) && (since.IsZero() || k.due()) {
		going = timer.Start(func() (*watched, error) { return s.openNow(context.WithoutCancel(ctx), c, o, k, !since.IsZero()) })
		s.opening[c] = going
		delete(s.stale, c)
	}
	s.mu.Unlock()
	switch {
	case !since.IsZero():
		return nil, k.hangs(since)
	case store != nil && !stale:
		return store, nil
	}
	opened, err := await(ctx, going, 0)
	if err != nil && store != nil {
		o.Log.Warn("cannot reopen a store, so etcdha keeps using the CA certificates and credentials that it read earlier",
			"store", name, "error", err)
		return store, nil
	}
	return opened, err
}

func (s *Stores) newCalls(c config.Store, o Options) *calls {
	k := &calls{now: o.Now, log: o.Log, grace: s.grace, silence: s.silence(c), going: make(map[*call]struct{})}
	s.calls[c] = weak.Make(k)
	return k
}

// openWait limits how long a store may take to open. Callers may wait for less.
const openWait = time.Minute

// openNow opens a store. With anew, the store also has to answer a request, before the calls that hang are
// disregarded.
func (s *Stores) openNow(ctx context.Context, c config.Store, o Options, k *calls, anew bool) (*watched, error) {
	ctx, cancel := context.WithTimeout(ctx, openWait)
	defer cancel()
	store, err := attempt(ctx, k, cancel, func(*call) (storage.Store, error) {
		store, err := s.openStore(ctx, c, o.Now, o.Random)
		if err != nil || !anew {
			return store, err
		}
		for _, err := range storage.ListDir(ctx, store, "") {
			return store, err
		}
		return store, nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.opening, c)
	if err != nil {
		return nil, err
	}
	if anew {
		k = s.newCalls(c, o)
	}
	opened := &watched{Store: store, calls: k}
	if isBucket(c) && s.users[c] > 0 {
		s.buckets[c] = opened
	}
	return opened, nil
}

// small reads a small object when fewer than smallReads others are being read. A read that hangs does not count
// any more after ctx has ended.
func small[T any](ctx context.Context, w *Worker, read func() T) (T, error) {
	select {
	case w.Stores.reads <- struct{}{}:
	case <-ctx.Done():
		var none T
		return none, silent(ctx)
	}
	defer func() { <-w.Stores.reads }()
	return within(ctx, w.Log, 0, func() (T, error) { return read(), nil })
}

// OpenStore opens a store of a configuration. It never creates a missing directory: if a
// disk is not mounted, the backups must not fill the one below.
func OpenStore(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
	return NewStores().openStore(ctx, c, now, random)
}
