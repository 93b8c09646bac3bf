package jobs

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"
	"time"

	"github.com/etcdha/etcdha/snapshot/relist"
	"github.com/etcdha/etcdha/storage"
)

// watchedStore wraps a store and abandons calls that hang; see [callTracker]. It implements the optional store
// interfaces, and returns empty results if the wrapped store does not support them.
type watchedStore struct {
	storage.Store
	calls *callTracker
}

// callStore calls do with hang detection. The context passed to do is canceled when callStore returns.
func callStore[T any](ctx context.Context, w *watchedStore, do func(context.Context, *call) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return callUnlessHung(ctx, w.calls, cancel, func(op *call) (T, error) { return do(ctx, op) })
}

// run is like [callStore], for a function that returns only an error.
func (w *watchedStore) run(ctx context.Context, do func(context.Context, *call) error) error {
	_, err := callStore(ctx, w, func(ctx context.Context, op *call) (struct{}, error) { return struct{}{}, do(ctx, op) })
	return err
}

// Put implements [storage.Store]. It has no limit for its total time, only for the time without progress.
func (w *watchedStore) Put(ctx context.Context, key string, r io.Reader) error {
	return w.run(ctx, func(ctx context.Context, op *call) error {
		if w.calls.idleTimeout == 0 {
			return w.Store.Put(ctx, key, r)
		}

		reader := &progressReader{r, op, w.calls.idleTimeout}
		var source io.Reader = reader
		switch r.(type) {
		case storage.Appended:
			source = appended{reader}
		case storage.Lasting:
			source = lasting{reader}
		}
		return w.Store.Put(ctx, key, source)
	})
}

// These types wrap a progressReader if the original reader implements the marker interface [storage.Appended] or
// [storage.Lasting], so that the marker is not lost. They cannot simply embed the interface: each interface has the same
// name as its method, so the embedded field would hide the method.
type (
	appended struct{ *progressReader }
	lasting  struct{ *progressReader }
)

func (appended) Appended() {}
func (lasting) Lasting()   {}

// progressReader wraps the reader that is passed to Put, and restarts the timer for hang detection on each read. A read
// proves progress, because the store asks for more data only after writing the previous data. The timer is paused while
// the wrapped reader runs.
type progressReader struct {
	io.Reader
	call        *call
	idleTimeout time.Duration
}

func (m *progressReader) Read(p []byte) (int, error) {
	m.call.idle.Stop()
	defer m.call.idle.Reset(m.idleTimeout)
	return m.Reader.Read(p)
}

// Open implements [storage.Store].
func (w *watchedStore) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx) // canceled when the reader is closed
	r, err := callUnlessHung(ctx, w.calls, cancel, func(*call) (io.ReadCloser, error) {
		r, err := w.Store.Open(ctx, key)
		if err == nil && ctx.Err() != nil { // the caller may have abandoned the call, and would never close r
			_ = r.Close()
			return nil, ctx.Err()
		}
		return r, err
	})
	if err != nil {
		cancel()
		return nil, err
	}

	return &watchedReader{inner: r, ctx: ctx, cancel: cancel, calls: w.calls}, nil
}

// ReadRange implements [storage.Ranger]. It reads into a private buffer, so that an abandoned read cannot write to p later.
func (w *watchedStore) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	ranger, ok := w.Store.(storage.Ranger)
	if !ok {
		return errors.ErrUnsupported
	}

	buf, err := callStore(ctx, w, func(ctx context.Context, _ *call) ([]byte, error) {
		buf := make([]byte, len(p))
		return buf, ranger.ReadRange(ctx, key, buf, offset)
	})
	copy(p, buf)
	return err
}

// readSize is the buffer size of a [watchedReader], in bytes.
const readSize = 64 << 10

// watchedReader reads an object with hang detection. It reads into its own buffer, because an abandoned read may still
// write there.
type watchedReader struct {
	ctx    context.Context
	cancel func()
	calls  *callTracker

	mu    sync.Mutex // guards inner
	inner io.ReadCloser

	buf, unread []byte
	err         error // returned after the buffered data is consumed
}

func (r *watchedReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		if r.buf == nil {
			r.buf = make([]byte, readSize)
		}
		r.unread, r.err = callUnlessHung(r.ctx, r.calls, r.cancel, func(*call) ([]byte, error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			n, err := r.inner.Read(r.buf)
			return r.buf[:n], err
		})
	}

	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	if len(r.unread) > 0 {
		return n, nil
	}
	return n, r.err
}

// Close closes the reader. If the store is hung, Close returns immediately and closes the reader in the background.
func (r *watchedReader) Close() error {
	defer r.cancel()

	if !r.calls.hungSince().IsZero() {
		r.calls.inBackground(r.close)
		return nil
	}

	_, err := callTracked(r.ctx, r.calls, r.cancel, func(*call) (struct{}, error) { return struct{}{}, r.close() })
	return err
}

func (r *watchedReader) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.inner.Close()
}

// listBatch is the number of listing entries fetched in one tracked call. Tracking each entry would cost more than the
// listing itself.
const listBatch = 100

// List implements [storage.Store].
func (w *watchedStore) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return watchList(ctx, w, func(ctx context.Context) iter.Seq2[storage.Object, error] {
		return relist.List(ctx, w.Store, prefix, w.calls.now)
	})
}

// ListDir implements [storage.DirLister].
func (w *watchedStore) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	return watchList(ctx, w, func(ctx context.Context) iter.Seq2[string, error] { return storage.ListDir(ctx, w.Store, dir) })
}

// watchList adds hang detection to a listing. Each entry restarts the idle timer. The timer does not run while the
// caller processes entries.
func watchList[T any](ctx context.Context, w *watchedStore, list func(context.Context) iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		if since := w.calls.hungSince(); !since.IsZero() {
			yield(none, w.calls.hangError(since))
			return
		}

		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		// Call list inside the iterator, because the store may hang before it returns the first entry.
		next, stop := iter.Pull2(func(yield func(T, error) bool) { list(ctx)(yield) })
		// busy acts as a mutex that is held during each call of next. The deferred cleanup takes it too, so that stop
		// never runs while a call of next still hangs.
		busy := make(chan struct{}, 1)
		defer w.calls.inBackground(func() error {
			busy <- struct{}{}
			stop()
			return nil
		})

		for {
			batch, err := callTracked(ctx, w.calls, cancel, func(op *call) (batch []T, err error) {
				busy <- struct{}{}
				defer func() { <-busy }()

				for len(batch) < listBatch {
					o, err, more := next()
					if err != nil || !more {
						return batch, err
					}
					batch = append(batch, o)
					op.idle.Reset(w.calls.idleTimeout)
				}
				return batch, nil
			})

			for _, o := range batch {
				if !yield(o, nil) {
					return
				}
			}

			if err != nil {
				yield(none, err)
				return
			}
			if len(batch) < listBatch {
				return
			}
		}
	}
}

// Delete implements [storage.Store].
func (w *watchedStore) Delete(ctx context.Context, key string) error {
	return w.run(ctx, func(ctx context.Context, _ *call) error { return w.Store.Delete(ctx, key) })
}

// DeleteAll implements [storage.BatchDeleter].
func (w *watchedStore) DeleteAll(ctx context.Context, keys []string) error {
	return w.run(ctx, func(ctx context.Context, op *call) error {
		if w.calls.idleTimeout > 0 {
			op.idle.Reset(walkTimeoutFactor * w.calls.idleTimeout)
		}
		return storage.DeleteAll(ctx, w.Store, keys)
	})
}

// Lock implements [storage.Locker].
func (w *watchedStore) Lock(ctx context.Context, key string) (string, error) {
	locker, ok := w.Store.(storage.Locker)
	if !ok {
		return "", nil
	}
	return callStore(ctx, w, func(ctx context.Context, _ *call) (string, error) { return locker.Lock(ctx, key) })
}

// MayLock forwards [storage.MayLock]. Only a bucket answers it, and a bucket has its own timeouts.
func (w *watchedStore) MayLock(ctx context.Context) (bool, error) {
	return storage.MayLock(ctx, w.Store), nil
}

// walkTimeoutFactor multiplies the idle timeout for operations that walk the whole store. Such operations report no
// progress, and a directory shared by many clusters can hold 100,000 files.
const walkTimeoutFactor = 12

// Leftovers implements [storage.Sweeper].
func (w *watchedStore) Leftovers(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	sweeper, ok := w.Store.(storage.Sweeper)
	if !ok {
		return nil, nil
	}

	all, err := callStore(ctx, w, func(ctx context.Context, op *call) ([]storage.Leftover, error) {
		if w.calls.idleTimeout > 0 {
			op.idle.Reset(walkTimeoutFactor * w.calls.idleTimeout)
		}
		return sweeper.Leftovers(ctx, before)
	})

	for i, l := range all {
		all[i].Remove = func(ctx context.Context) error {
			return w.run(ctx, func(ctx context.Context, _ *call) error { return l.Remove(ctx) })
		}
	}
	return all, err
}

// Now implements [storage.Clock]. If the store has no clock, it returns the time of this host.
func (w *watchedStore) Now(ctx context.Context) (time.Time, error) {
	clock, ok := w.Store.(storage.Clock)
	if !ok {
		return w.calls.now(), nil
	}
	return callStore(ctx, w, func(ctx context.Context, _ *call) (time.Time, error) { return clock.Now(ctx) })
}

// MaxSize implements [storage.Sized]. It is 0 if the size is not known.
func (r *progressReader) MaxSize() int64 {
	if sized, ok := r.Reader.(storage.Sized); ok {
		return sized.MaxSize()
	}
	return 0
}
