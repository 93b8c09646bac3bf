package storagetest

import (
	"context"
	"io"
	"iter"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// RoundTrip is how long each call of a [Far] store waits.
const RoundTrip = time.Second

// Far is a store whose calls each wait for one [RoundTrip]. In a bubble of package synctest, nothing else takes time. The time
// that a function needs is then the number of round trips that it has waited for, one after the other.
type Far struct{ storage.Store }

// Put implements [storage.Store].
func (f Far) Put(ctx context.Context, key string, r io.Reader) error {
	time.Sleep(RoundTrip)
	return f.Store.Put(ctx, key, r)
}

// Open implements [storage.Store].
func (f Far) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	time.Sleep(RoundTrip)
	return f.Store.Open(ctx, key)
}

// List implements [storage.Store].
func (f Far) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	time.Sleep(RoundTrip)
	return f.Store.List(ctx, prefix)
}

// Delete implements [storage.Store].
func (f Far) Delete(ctx context.Context, key string) error {
	time.Sleep(RoundTrip)
	return f.Store.Delete(ctx, key)
}
