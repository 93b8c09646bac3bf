package restore

import (
	"context"
	"maps"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/timer"
)

// A watcher keeps a copy of all keys, as a controller does. It reads them again only if etcd says that the history is compacted.
// After any other interruption, it resumes at the last revision that it has seen.
type watcher struct {
	client *clientv3.Client

	mu       sync.Mutex
	keys     map[string]string // in the form of readMember
	revision int64             // 0 if the keys must be read
}

// watcherPause is how long a watcher waits before it tries again.
const watcherPause = 100 * time.Millisecond

// startWatcher starts a watcher that knows all hosts, and runs until the test ends.
func (s *site) startWatcher() *watcher {
	var endpoints []string
	for _, h := range s.hosts {
		endpoints = append(endpoints, h.clientURL)
	}

	retry := grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: watcherPause, Multiplier: 1, MaxDelay: watcherPause}}
	retry.MinConnectTimeout = e2etest.AnswerTime
	client, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithConnectParams(retry)},
	})
	expect.NoError(s.t, err)

	w := &watcher{client: client}
	ctx := clientv3.WithRequireLeader(s.t.Context()) // as kube-apiserver does, so that it leaves a member without a quorum
	var running sync.WaitGroup
	running.Go(func() {
		for timer.Sleep(ctx, watcherPause) == nil {
			w.follow(ctx)
		}
	})
	s.t.Cleanup(func() {
		running.Wait()
		_ = client.Close() // reports that the context has ended
	})
	return w
}

// follow reads the keys if it has to, and then applies events until the watch ends.
func (w *watcher) follow(ctx context.Context) {
	if w.revision == 0 {
		keys, header, err := readMember(ctx, w.client)
		if err != nil {
			return
		}

		w.mu.Lock()
		w.keys, w.revision = keys, header.Revision
		w.mu.Unlock()
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for response := range w.client.Watch(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithRev(w.revision+1)) {
		w.apply(response)
	}
}

func (w *watcher) apply(response clientv3.WatchResponse) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if response.CompactRevision != 0 {
		w.revision = 0
	}
	for _, event := range response.Events {
		w.revision = event.Kv.ModRevision
		w.keys[string(event.Kv.Key)] = describe(event.Kv)
		if event.Type == clientv3.EventTypeDelete {
			delete(w.keys, string(event.Kv.Key))
		}
	}
}

// untilWatcherHasAll waits until the watcher has exactly the keys of a member. It never does if it has missed a write.
func (a *attempt) untilWatcherHasAll(h *siteHost) {
	a.t.Helper()
	want := a.read(h)

	wait.Until(a.t, "the watcher has the keys of "+h.name, func(context.Context) error {
		w := a.watcher
		w.mu.Lock()
		defer w.mu.Unlock()
		return wait.That(maps.Equal(w.keys, want), "it has %d keys at revision %d, which differ from the %d", len(w.keys), w.revision, len(want))
	})
}
