// Package faultproxy stands between a store and its server in tests, and causes faults.
package faultproxy

import (
	"cmp"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/http2test"
)

// Proxy forwards requests to a server, with the faults that a test has planned.
type Proxy struct {
	Endpoint string

	forward   *httputil.ReverseProxy
	testEnded chan struct{} // closed when the test ends, to end stalled requests

	underWay sync.WaitGroup

	impatient sync.Map      // the connections of impatient clients, by their local address
	received  chan struct{} // signals that an impatient client has received the start of a response

	mu         sync.Mutex
	faults     []*planned
	requests   []string
	answer     func(*http.Response)
	onRequest  func(*http.Request) (status int, code string)
	onResponse func(http.Header)
}

// Fault is a fault of some requests.
type Fault struct {
	Kind  Kind
	Match func(*http.Request) bool // nil: every request
	Nth   int                      // the first matching request that has the fault, from 1; 0 means 1
	Times int                      // number of consecutive requests; 0 means 1, a negative number means all
	Then  func()                   // called when the stall or wait begins; may be nil
}

type planned struct {
	Fault
	seen int
}

// Start starts a TLS proxy that forwards requests to endpoint through transport. It stops when the test ends.
func Start(t testing.TB, endpoint string, transport *http.Transport, cert tls.Certificate) *Proxy {
	t.Helper()
	target, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}

	p := &Proxy{testEnded: make(chan struct{}), received: make(chan struct{}, 1)}
	p.forward = &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host // the signature includes it
		},
		ModifyResponse: p.modify,
		Transport:      transport,
		// A truncated response is also truncated for the client. It is not logged.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { reset(w) },
		ErrorLog:     silent,
	}

	front := httptest.NewUnstartedServer(p)
	front.Config.ErrorLog = silent
	front.TLS = &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS12}
	front.TLS.DynamicRecordSizingDisabled = true // or the first record of a response could have only headers; see deliver
	http2test.Start(front)
	t.Cleanup(func() {
		close(p.testEnded)
		front.CloseClientConnections()
		front.Close()
		transport.CloseIdleConnections()
	})

	p.Endpoint = front.URL
	return p
}

// Plan replaces the planned faults, and forgets the requests so far.
func (p *Proxy) Plan(faults ...Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults, p.requests = nil, nil
	for _, f := range faults {
		f.Nth, f.Times = max(f.Nth, 1), cmp.Or(f.Times, 1)
		p.faults = append(p.faults, &planned{Fault: f})
	}
}

// Requests returns method and query of each request since the last call of Plan,
// such as "PUT x-id=PutObject".
func (p *Proxy) Requests() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.requests)
}

// Wait waits until all requests have ended, including those of closed connections.
func (p *Proxy) Wait() { p.underWay.Wait() }

// Answer sets a function that changes each response of the server, or nil for none.
// A test can use it to turn a failure into a success, or a success into a failure.
func (p *Proxy) Answer(change func(*http.Response)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = change
}

// Imitate makes the proxy act like another server. onRequest may change each request, or refuse it by returning
// a status and an error code. onResponse changes the headers of each response. Both may be nil.
func (p *Proxy) Imitate(onRequest func(*http.Request) (status int, code string), onResponse func(http.Header)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onRequest, p.onResponse = onRequest, onResponse
}

func (p *Proxy) refuses(w http.ResponseWriter, r *http.Request) bool {
	p.mu.Lock()
	onRequest := p.onRequest
	p.mu.Unlock()
	if onRequest == nil {
		return false
	}
	status, code := onRequest(r)
	if status != 0 {
		refuse(w, r, status, code)
	}
	return status != 0
}

func (p *Proxy) modify(response *http.Response) error {
	p.mu.Lock()
	change, onResponse := p.answer, p.onResponse
	p.mu.Unlock()
	if onResponse != nil {
		onResponse(response.Header)
	}
	if change != nil {
		change(response)
	}
	return nil
}

// faultOf counts a request and returns its fault.
func (p *Proxy) faultOf(r *http.Request) Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = append(p.requests, r.Method+" "+r.URL.RawQuery)
	var fault Fault
	for _, f := range p.faults {
		if f.Match != nil && !f.Match(r) {
			continue
		}
		f.seen++
		if f.seen >= f.Nth && (f.Times < 0 || f.seen < f.Nth+f.Times) {
			fault = f.Fault
		}
	}
	return fault
}

// ServeHTTP forwards a request, with its planned fault.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.underWay.Add(1)
	defer p.underWay.Done()

	fault := p.faultOf(r)
	if p.refuses(w, r) {
		return
	}

	switch fault.Kind {
	case None:
		p.forward.ServeHTTP(w, r)
	case ResetBefore:
		reset(w)
	case ResetAfter:
		p.forward.ServeHTTP(&discardedResponse{header: http.Header{}}, r)
		reset(w)
	case ResetRequest:
		p.resetRequest(w, r)
	case CorruptRequest:
		r.Body = io.NopCloser(&changingBody{r: r.Body, at: r.ContentLength / 2, then: flip})
		p.forward.ServeHTTP(w, r)
	case LateRequest:
		p.late(w, r, fault)
	case Stall:
		p.stall(r, fault)
		reset(w)
	case InternalError:
		refuse(w, r, http.StatusInternalServerError, "InternalError")
	case SlowDown:
		refuse(w, r, http.StatusServiceUnavailable, "SlowDown")
	case ResetAnswer, StallAnswer, SlowAnswer, CorruptAnswer:
		p.damageResponse(w, r, fault)
	}
}
