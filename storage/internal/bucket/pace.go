package bucket

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptrace"
	"sync"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/storage"
)

const (
	// minReads is the number of concurrent reads that every server is expected to take.
	minReads = 8

	// slowAnswer is how long a command waits for an answer to a read before it says so.
	slowAnswer = 4 * time.Second
)

// Pace wraps a transport so that concurrent reads stay within what the server takes. Their limit starts at [storage.ParallelReads].
// It halves whenever the server asks to slow down or drops a connection, and grows slowly while the server answers. The retry of a
// refused read therefore meets a server that has room.
func Pace(next http.RoundTripper) http.RoundTripper {
	return &pacedTransport{next: next, limit: storage.ParallelReads, freed: make(chan struct{})}
}

type pacedTransport struct {
	next      http.RoundTripper
	announced sync.Once

	mu      sync.Mutex
	limit   float64
	running int           // the reads that wait for their response headers
	freed   chan struct{} // closed and replaced when a read ends
}

// RoundTrip implements [http.RoundTripper].
func (t *pacedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return t.next.RoundTrip(r)
	}

	if err := t.acquire(r.Context()); err != nil {
		return nil, err
	}

	// The wait for a connection has a notice of its own.
	notice := time.AfterFunc(math.MaxInt64, func() { t.announce(r) })
	defer notice.Stop()
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { notice.Reset(slowAnswer) }}

	response, err := t.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	t.release(isOverloaded(response, err))
	return response, err
}

func (t *pacedTransport) acquire(ctx context.Context) error {
	for {
		t.mu.Lock()
		freed := t.freed
		hasRoom := t.running < int(t.limit)
		if hasRoom {
			t.running++
		}
		t.mu.Unlock()

		if hasRoom {
			return nil
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (t *pacedTransport) release(isOverloaded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if isOverloaded {
		t.limit = max(t.limit/2, minReads)
	} else {
		t.limit = min(t.limit+1/t.limit, storage.ParallelReads)
	}

	t.running--
	close(t.freed)
	t.freed = make(chan struct{})
}

func isOverloaded(response *http.Response, err error) bool {
	if err != nil {
		return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, io.EOF)
	}
	return response.StatusCode == http.StatusTooManyRequests || response.StatusCode >= http.StatusInternalServerError
}

// announce tells a person, once, that a server with an open connection does not answer.
func (t *pacedTransport) announce(r *http.Request) {
	policy := silence.Of(r.Context())
	if policy.Buckets == nil {
		return
	}
	t.announced.Do(func() { policy.Log.Info("waiting for an answer from the server of a store", "server", r.URL.Host) })
}
