package jobs

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/storage"
)

// bucket is a bucket that is opened without a server.
type bucket struct {
	storage.Store
	url string
}

func (b *bucket) String() string { return b.url }

// bucketsWorld returns a world whose buckets are opened without a server, and the number of times that one
// was opened.
func bucketsWorld(t testing.TB) (w *world, opened *int) {
	w, opened = newStoresWorld(t), new(int)
	w.stores.openStore = func(_ context.Context, c config.Store, _ func() time.Time, _ io.Reader) (storage.Store, error) {
		*opened++
		return &bucket{url: c.URL}, nil
	}
	return w, opened
}

// of returns a worker of a cluster with these stores, and opens them.
func (w *world) of(cluster string, stores ...config.Store) (worker *Worker, open []storage.Store) {
	w.Helper()
	worker, err := New(config.Cluster{Name: cluster, Stores: stores}, w.options())
	w.must(err)
	opened, lost := worker.openStores(w.Context())
	if len(lost) > 0 {
		w.Fatal(lost)
	}
	for _, v := range opened {
		open = append(open, v.uncached)
	}
	return worker, open
}

// A daemon whose bucket gets new keys with each reload keeps only the current buckets open. Clusters with the
// same bucket share it.
func TestUnusedStoresAreDropped(t *testing.T) {
	w, opened := bucketsWorld(t)
	shared := config.Store{Name: "shared", URL: "s3://backups/etcd"}
	staying, op := w.of("staying", shared)

	for i := range 1000 {
		renamed := shared
		renamed.Name = "other-name"
		credentials := map[string]config.Secret{"secretKey": config.Secret(fmt.Sprint("key ", i))}
		worker, open := w.of("changing", renamed, config.Store{Name: "own", URL: "s3://own", Credentials: credentials})
		if open[0] != op[0] {
			t.Fatalf("reload %d: the bucket is not shared", i)
		}
		if len(w.stores.buckets) != 2 || len(w.stores.users) != 2 {
			t.Fatalf("reload %d: %d buckets are open, %d are used", i, len(w.stores.buckets), len(w.stores.users))
		}
		worker.Close()
	}
	if *opened != 1001 {
		t.Errorf("opened %d times", *opened)
	}

	staying.Close()
	wait.Until(w, "all stores are dropped after all workers were closed", func(context.Context) error {
		n := w.referenced()
		return wait.That(n == 0, "%d references", n)
	})
}

// referenced returns the number of stores that are still referenced.
func (w *world) referenced() int {
	runtime.GC() // clears the weak pointers of unused stores
	w.stores.addUsers(nil, 0)
	return len(w.stores.buckets) + len(w.stores.users) + len(w.stores.opening) + len(w.stores.calls)
}

// A bucket that opens after its worker was closed is not kept.
func TestBucketOpensTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := bucketsWorld(t)
		end := make(chan struct{})
		quick := w.stores.openStore
		w.stores.openStore = func(ctx context.Context, c config.Store, now func() time.Time, random io.Reader) (storage.Store, error) {
			<-end
			return quick(ctx, c, now, random)
		}
		worker, err := New(config.Cluster{Name: "c", Stores: []config.Store{{Name: "slow", URL: "s3://slow"}}}, w.options())
		w.must(err)
		if _, lost := worker.openStores(t.Context()); len(lost) != 1 {
			t.Fatalf("lost %v", lost)
		}
		worker.Close()
		close(end)
		synctest.Wait()
		wait.Until(w, "the bucket is dropped", func(context.Context) error {
			n := w.referenced()
			return wait.That(n == 0, "%d references", n)
		})
	})
}
