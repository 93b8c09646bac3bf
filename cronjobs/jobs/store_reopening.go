package jobs

import (
	"context"
	"fmt"
	"io"
	"iter"
	"sync"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// reopeningStore is a store that periodically reopens itself through [Stores], for callers that run for weeks.
// Reopening picks up new credentials and remounted file systems, and recovers from a hang.
type reopeningStore struct {
	fmt.Stringer
	worker     *Worker
	configured *configuredStore

	mu     sync.Mutex
	store  storage.Store
	opened time.Time
}

// reopenAfter is how long an opened store is reused before it is opened again. Reopening on every call would accumulate
// open directory handles, because only the garbage collector closes them.
const reopenAfter = 10 * time.Second

func (r *reopeningStore) open(ctx context.Context) (storage.Store, error) {
	r.mu.Lock()
	store := r.store
	now := r.worker.Now()
	recent := store != nil && now.Sub(r.opened) < reopenAfter
	r.mu.Unlock()
	if recent {
		return store, nil
	}

	v, err := r.worker.openStore(ctx, r.configured)
	if err == nil && r.configured.config.IsDirectory() {
		err = v.checkMount(ctx)
	}
	if err != nil {
		return nil, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.store = v.Store
	r.opened = now
	return v.Store, nil
}

// Put implements [storage.Store].
func (r *reopeningStore) Put(ctx context.Context, key string, content io.Reader) error {
	s, err := r.open(ctx)
	if err != nil {
		return err
	}
	return s.Put(ctx, key, content)
}

// Open implements [storage.Store].
func (r *reopeningStore) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	s, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	return s.Open(ctx, key)
}

// List implements [storage.Store].
func (r *reopeningStore) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	s, err := r.open(ctx)
	if err != nil {
		return func(yield func(storage.Object, error) bool) { yield(storage.Object{}, err) }
	}
	return s.List(ctx, prefix)
}

// Delete implements [storage.Store].
func (r *reopeningStore) Delete(ctx context.Context, key string) error {
	s, err := r.open(ctx)
	if err != nil {
		return err
	}
	return s.Delete(ctx, key)
}

// ListDir implements [storage.DirLister].
func (r *reopeningStore) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	s, err := r.open(ctx)
	if err != nil {
		return func(yield func(string, error) bool) { yield("", err) }
	}
	return storage.ListDir(ctx, s, dir)
}

// DeleteAll implements [storage.BatchDeleter].
func (r *reopeningStore) DeleteAll(ctx context.Context, keys []string) error {
	s, err := r.open(ctx)
	if err != nil {
		return err
	}
	return storage.DeleteAll(ctx, s, keys)
}
