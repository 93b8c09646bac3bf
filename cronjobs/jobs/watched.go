package jobs

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// watchedStore wraps a store and abandons calls that hang; see [callTracker]. It implements the optional store
// interfaces, and returns empty results if the wrapped store does not support them.
type watched struct {
	storage.Store
	calls *calls
}

// callStore calls do with hang detection. The context passed to do is canceled when callStore returns.
func during[T any](ctx context.Context, w *watched, do func(context.Context, *call) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return bounded(ctx, w.calls, cancel, func(one *call) (T, error) { return do(ctx, one) })
}

// run is like [callStore], for a function that returns only an error.
func (w *watched) run(ctx context.Context, do func(context.Context, *call) error) error {
	_, err := during(ctx, w, func(ctx context.Context, one *call) (struct{}, error) { return struct{}{}, do(ctx, one) })
	return err
}

// Put implements [storage.Store]. It has no limit for its total time, only for the time without progress.
func (w *watched) Put(ctx context.Context, key string, r io.Reader) error {
	return w.run(ctx, func(ctx context.Context, one *call) error {
		if w.calls.silence == 0 {
			return w.Store.Put(ctx, key, r)
		}

		moving := &movingReader{r, one, w.calls.silence}
		var source io.Reader = moving
		switch r.(type) {
		case storage.Appended:
			source = appended{moving}
		case storage.Lasting:
			source = lasting{moving}
		}
		return w.Store.Put(ctx, key, source)
	})
}

// These wrappers preserve the marker interfaces [storage.Appended] and [storage.Lasting] of a reader. They cannot embed
// the interfaces, because the embedded field would hide the method of the same name.
type (
	appended struct{ *movingReader }
	lasting  struct{ *movingReader }
)

func (appended) Appended() {}
func (lasting) Lasting()   {}

// progressReader wraps the data of a Put, and restarts the call's idle timer on each read. A read shows that the store
// has written the previous data. The timer is stopped while the wrapped reader runs.
type movingReader struct {
	io.Reader
	call    *call
	silence time.Duration
}

func (m *movingReader) Read(p []byte) (int, error) {
	m.call.quiet.Stop()
	defer m.call.quiet.Reset(m.silence)
	return m.Reader.Read(p)
}

// Open implements [storage.Store].
func (w *watched) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancel(ctx) // canceled when the reader is closed
	r, err := bounded(ctx, w.calls, cancel, func(*call) (io.ReadCloser, error) {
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

// ReadRange implements [storage.Ranger]. It reads into its own buffer, since an abandoned read may still write to it.
func (w *watched) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	ranger, ok := w.Store.(storage.Ranger)
	if !ok {
		return errors.ErrUnsupported
	}

	own, err := during(ctx, w, func(ctx context.Context, _ *call) ([]byte, error) {
		own := make([]byte, len(p))
		return own, ranger.ReadRange(ctx, key, own, offset)
	})
	copy(p, own)
	return err
}

// readSize is the buffer size of a [watchedReader], in bytes.
const readSize = 64 << 10

// watchedReader reads an object with hang detection. It reads into its own buffer, because an abandoned read may still
// write there.
type watchedReader struct {
	ctx    context.Context
	cancel func()
	calls  *calls

	reading sync.Mutex // guards inner
	inner   io.ReadCloser

	own, left []byte
	err       error // returned after the buffered data is consumed
}

func (r *watchedReader) Read(p []byte) (int, error) {
	if len(r.left) == 0 && r.err == nil {
		if r.own == nil {
			r.own = make([]byte, readSize)
		}
		r.left, r.err = bounded(r.ctx, r.calls, r.cancel, func(*call) ([]byte, error) {
			r.reading.Lock()
			defer r.reading.Unlock()
			n, err := r.inner.Read(r.own)
			return r.own[:n], err
		})
	}

	n := copy(p, r.left)
	r.left = r.left[n:]
	if len(r.left) > 0 {
		return n, nil
	}
	return n, r.err
}

// Close closes the reader. If the store is hung, Close returns immediately and closes the reader in the background.
func (r *watchedReader) Close() error {
	defer r.cancel()

	if !r.calls.late().IsZero() {
		r.calls.later(r.close)
		return nil
	}

	_, err := attempt(r.ctx, r.calls, r.cancel, func(*call) (struct{}, error) { return struct{}{}, r.close() })
	return err
}

func (r *watchedReader) close() error {
	r.reading.Lock()
	defer r.reading.Unlock()
	return r.inner.Close()
}

// listBatch is the number of listing entries fetched in one tracked call. Tracking each entry would cost more than the
// listing itself.
const listedAtOnce = 100

// List implements [storage.Store].
func (w *watched) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return watchList(ctx, w, func(ctx context.Context) iter.Seq2[storage.Object, error] { return w.Store.List(ctx, prefix) })
}

// ListDir implements [storage.DirLister].
func (w *watched) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	return watchList(ctx, w, func(ctx context.Context) iter.Seq2[string, error] { return storage.ListDir(ctx, w.Store, dir) })
}

// watchList adds hang detection to a listing. Each entry restarts the idle timer. The timer does not run while the
// caller processes entries.
func watchList[T any](ctx context.Context, w *watched, list func(context.Context) iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		if since := w.calls.late(); !since.IsZero() {
			yield(none, w.calls.hangs(since))
			return
		}

		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		// Call list inside the iterator, because the store may hang before it returns the first entry.
		next, stop := iter.Pull2(func(yield func(T, error) bool) { list(ctx)(yield) })
		turn := make(chan struct{}, 1) // held during next, so that stop waits for a hung call to return
		defer w.calls.later(func() error {
			turn <- struct{}{}
			stop()
			return nil
		})

		for {
			some, err := attempt(ctx, w.calls, cancel, func(one *call) (some []T, err error) {
				turn <- struct{}{}
				defer func() { <-turn }()

				for len(some) < listedAtOnce {
					o, err, more := next()
					if err != nil || !more {
						return some, err
					}
					some = append(some, o)
					one.quiet.Reset(w.calls.silence)
				}
				return some, nil
			})

			for _, o := range some {
				if !yield(o, nil) {
					return
				}
			}

			if err != nil {
				yield(none, err)
				return
			}
			if len(some) < listedAtOnce {
				return
			}
		}
	}
}

// Delete implements [storage.Store].
func (w *watched) Delete(ctx context.Context, key string) error {
	return w.run(ctx, func(ctx context.Context, _ *call) error { return w.Store.Delete(ctx, key) })
}

// DeleteAll implements [storage.BatchDeleter].
func (w *watched) DeleteAll(ctx context.Context, keys []string) error {
	return w.run(ctx, func(ctx context.Context, one *call) error {
		if w.calls.silence > 0 {
			one.quiet.Reset(wholeWalk * w.calls.silence)
		}
		return storage.DeleteAll(ctx, w.Store, keys)
	})
}

// Lock implements [storage.Locker].
func (w *watched) Lock(ctx context.Context, key string) (string, error) {
	locker, ok := w.Store.(storage.Locker)
	if !ok {
		return "", nil
	}
	return during(ctx, w, func(ctx context.Context, _ *call) (string, error) { return locker.Lock(ctx, key) })
}

// walkTimeoutFactor multiplies the idle timeout for operations that walk the whole store. Such operations report no
// progress, and a directory shared by many clusters can hold 100,000 files.
const wholeWalk = 12

// Leftovers implements [storage.Sweeper].
func (w *watched) Leftovers(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	sweeper, ok := w.Store.(storage.Sweeper)
	if !ok {
		return nil, nil
	}

	all, err := during(ctx, w, func(ctx context.Context, one *call) ([]storage.Leftover, error) {
		if w.calls.silence > 0 {
			one.quiet.Reset(wholeWalk * w.calls.silence)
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
func (w *watched) Now(ctx context.Context) (time.Time, error) {
	clock, ok := w.Store.(storage.Clock)
	if !ok {
		return w.calls.now(), nil
	}
	return during(ctx, w, func(ctx context.Context, _ *call) (time.Time, error) { return clock.Now(ctx) })
}

// MaxSize implements [storage.Sized]. It is 0 if the size is not known.
func (r *movingReader) MaxSize() int64 {
	if sized, ok := r.Reader.(storage.Sized); ok {
		return sized.MaxSize()
	}
	return 0
}
