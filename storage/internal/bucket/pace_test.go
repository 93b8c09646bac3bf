package bucket

import (
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/storage"
)

// busyServer refuses the requests that exceed its capacity.
type busyServer struct {
	capacity int32
	delay    time.Duration
	running  atomic.Int32
}

func (s *busyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})

	status := http.StatusOK
	if s.running.Add(1) > s.capacity {
		status = http.StatusServiceUnavailable
	}
	defer s.running.Add(-1)

	time.Sleep(s.delay)
	return &http.Response{StatusCode: status, Body: http.NoBody}, nil
}

func get(r *http.Request, transport http.RoundTripper) (status int) {
	response := must.Get(transport.RoundTrip(r))
	must.Do(response.Body.Close())
	return response.StatusCode
}

func TestEveryReadGetsThroughToABusyServer(t *testing.T) {
	const attempts = 5 // the default of a store
	for _, capacity := range []int32{16, 32, 100, storage.ParallelReads} {
		synctest.Test(t, func(t *testing.T) {
			transport := Pace(&busyServer{capacity: capacity, delay: 40 * time.Millisecond})
			request := must.Get(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://s3.example", nil))

			var failed atomic.Int32
			read := func() {
				for attempt := range attempts {
					if get(request, transport) == http.StatusOK {
						return
					}
					time.Sleep(time.Second << attempt)
				}
				failed.Add(1)
			}

			var readers sync.WaitGroup
			for range storage.ParallelReads {
				readers.Go(func() {
					for range 4 {
						read()
					}
				})
			}
			readers.Wait()

			if n := failed.Load(); n > 0 {
				t.Errorf("%d reads failed at a server that takes %d at a time", n, capacity)
			}
		})
	}
}

func TestCommandSaysOnceThatAServerDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(lines, 10)
		policy := silence.Policy{Buckets: silence.NewMemory(time.Now, time.Hour), Log: slog.New(slog.NewTextHandler(log, nil))}
		request := must.Get(http.NewRequestWithContext(silence.With(t.Context(), policy), http.MethodGet, "http://s3.example", nil))

		transport := Pace(&busyServer{capacity: 1, delay: 5 * time.Second})
		get(request, transport)
		get(request, transport)
		expect.Equal(t, "notices", len(log), 1)
		expect.Equal(t, "the notice names the server", strings.Contains(<-log, "s3.example"), true)
	})
}
