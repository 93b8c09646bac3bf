package hidden

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/snapshot/relist"
	"github.com/etcdha/etcdha/storage"
)

// IsNeeded reports whether the store has hidden objects, or has a change log that may contain hidden objects.
func (v *View) IsNeeded() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.logs) > 0
}

// Show wraps a store so that its hidden objects are visible, and are reported as locked. The wrapper always reflects
// the latest [View.Find].
func (v *View) Show(store storage.Store) storage.Store { return &overlay{store, v} }

// In returns the hidden backups of a store returned by [View.Show]. For any other store, it returns nil.
func In(store storage.Store) []Backup {
	if s, ok := store.(*overlay); ok {
		return s.view.Backups()
	}
	return nil
}

// Lookup returns the hidden backup with the given id, or nil. The store must come from [View.Show].
func Lookup(store storage.Store, id string) *Backup {
	for _, b := range In(store) {
		if b.ID == id {
			return &b
		}
	}
	return nil
}

// overlay wraps a store and adds its hidden objects. It forwards the optional interfaces that a catalog uses.
type overlay struct {
	storage.Store
	view *View
}

func (s *overlay) hidden(key string) (storage.Version, bool) {
	s.view.mu.Lock()
	defer s.view.mu.Unlock()
	o, ok := s.view.objects[key]
	return o, ok
}

func (s *overlay) hiddenBelow(prefix string) (found []storage.Object) {
	s.view.mu.Lock()
	defer s.view.mu.Unlock()

	for key, o := range s.view.objects {
		if strings.HasPrefix(key, prefix) {
			found = append(found, o.Object)
		}
	}

	slices.SortFunc(found, byKey)
	return found
}

func byKey(a, b storage.Object) int { return strings.Compare(a.Key, b.Key) }

func (s *overlay) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	if err := s.view.findChanges(ctx, s.Store, prefix); err != nil {
		return func(yield func(storage.Object, error) bool) { yield(storage.Object{}, err) }
	}
	return merge(relist.List(ctx, s.Store, prefix, s.view.Now), s.hiddenBelow(prefix), byKey)
}

func (s *overlay) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	var names []string
	for _, o := range s.hiddenBelow(dir) {
		names = append(names, dir+strings.SplitAfterN(o.Key[len(dir):], "/", 2)[0])
	}
	return merge(storage.ListDir(ctx, s.Store, dir), slices.Compact(names), strings.Compare)
}

// merge merges two sorted sequences. If both contain an equal element, it yields only the element from hidden.
func merge[T any](listed iter.Seq2[T, error], hidden []T, compare func(a, b T) int) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		left := hidden
		for next, err := range listed {
			for err == nil && len(left) > 0 && compare(left[0], next) < 0 {
				if !yield(left[0], nil) {
					return
				}
				left = left[1:]
			}

			isReplaced := err == nil && len(left) > 0 && compare(left[0], next) == 0
			if !isReplaced && !yield(next, err) || err != nil {
				return
			}
		}

		for _, next := range left {
			if !yield(next, nil) {
				return
			}
		}
	}
}

func (s *overlay) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if o, ok := s.hidden(key); ok {
		return o.Open(ctx)
	}
	return s.Store.Open(ctx, key)
}

func (s *overlay) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	ranger, can := s.Store.(storage.Ranger)
	if _, isHidden := s.hidden(key); isHidden || !can {
		return fmt.Errorf("cannot read a byte range of %s: %w", key, errors.ErrUnsupported)
	}
	return ranger.ReadRange(ctx, key, p, offset)
}

func (s *overlay) Put(ctx context.Context, key string, r io.Reader) error {
	if _, ok := s.hidden(key); ok {
		return fmt.Errorf("put %s: %w", key, storage.ErrExist)
	}
	return s.Store.Put(ctx, key, r)
}

func (s *overlay) Delete(ctx context.Context, key string) error {
	if _, ok := s.hidden(key); ok {
		return fmt.Errorf("delete %s: %w", key, storage.ErrLocked)
	}
	return s.Store.Delete(ctx, key)
}

func (s *overlay) DeleteAll(ctx context.Context, keys []string) error {
	s.view.mu.Lock()
	for _, key := range keys {
		delete(s.view.objects, key)
	}
	s.view.mu.Unlock()

	return storage.DeleteAll(ctx, s.Store, keys)
}

func (s *overlay) Lock(ctx context.Context, key string) (string, error) {
	if o, ok := s.hidden(key); ok {
		return verb(o.Deleted) + ", but still available as an old version", nil
	}
	if locker, ok := s.Store.(storage.Locker); ok {
		return locker.Lock(ctx, key)
	}
	return "", nil
}

func (s *overlay) MayLock(ctx context.Context) (bool, error) {
	return len(s.view.Backups()) > 0 || storage.MayLock(ctx, s.Store), nil
}

func (s *overlay) Leftovers(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	if sweeper, ok := s.Store.(storage.Sweeper); ok {
		return sweeper.Leftovers(ctx, before)
	}
	return nil, nil
}

func (s *overlay) Now(ctx context.Context) (time.Time, error) {
	if clock, ok := s.Store.(storage.Clock); ok {
		return clock.Now(ctx)
	}
	return s.view.Now(), nil
}
