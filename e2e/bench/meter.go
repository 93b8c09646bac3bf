package main

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// request is a request to S3, with the size of its response.
type request struct {
	method string
	key    string // or the prefix of a listing
	isList bool
	trip   int          // the round trip of a [lockstep] in which it passed, or 0
	isPart bool         // the request has a Range header
	body   atomic.Int64 // bytes
	header atomic.Int64 // bytes
}

func (r *request) isOfLog() bool { return strings.Contains(r.key, "/log/") }

// meter is a proxy in front of the S3 server that records each request.
type meter struct {
	*httptest.Server
	isFar atomic.Bool // if set, each request is delayed by [roundTrip]

	lockstep atomic.Pointer[lockstep] // if set, each request passes through it

	mu       sync.Mutex
	requests []*request
}

func startMeter(g *gateway) (*meter, error) {
	transport, cert, err := g.transport()
	if err != nil {
		return nil, err
	}
	silent := log.New(io.Discard, "", 0) // clients report their failures
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: strings.TrimPrefix(g.endpoint, "https://")})
	proxy.Transport, proxy.ErrorLog = transport, silent
	m := new(meter)
	m.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.isFar.Load() {
			time.Sleep(roundTrip)
		}

		serve := func(trip int) { proxy.ServeHTTP(meteredResponse{w, m.record(r, trip)}, r) }
		if l := m.lockstep.Load(); l != nil {
			l.pass(serve)
		} else {
			serve(0)
		}
	}))
	m.TLS, m.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{cert}}, silent
	m.StartTLS()
	return m, nil
}

func (m *meter) record(r *http.Request, trip int) *request {
	one := &request{method: r.Method, key: r.URL.Path + "/" + r.URL.Query().Get("prefix"), isList: r.URL.Query().Has("prefix")}
	one.isPart = r.Header.Get("Range") != ""
	one.trip = trip

	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, one)
	return one
}

// take returns the requests since the last call.
func (m *meter) take() (requests []*request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	requests, m.requests = m.requests, nil
	return requests
}

type meteredResponse struct {
	http.ResponseWriter
	of *request
}

func (w meteredResponse) WriteHeader(status int) {
	var header strings.Builder
	_ = w.Header().Write(&header) // a Builder does not fail
	w.of.header.Store(int64(header.Len()))
	w.ResponseWriter.WriteHeader(status)
}

func (w meteredResponse) Write(p []byte) (int, error) {
	w.of.body.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}
