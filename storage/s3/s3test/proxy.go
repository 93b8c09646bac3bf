package s3test

import (
	"net/http"
	"net/url"
	"strconv"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/faultproxy"
)

// Proxy forwards requests to a [Server], with the faults that a test has planned. A store trusts its
// certificate like that of the server.
type Proxy struct {
	*faultproxy.Proxy
	server *Server
}

// The faults are those of package faultproxy.
type (
	Fault = faultproxy.Fault
	Kind  = faultproxy.Kind
)

// The kinds of faults.
const (
	None           = faultproxy.None
	ResetBefore    = faultproxy.ResetBefore
	ResetRequest   = faultproxy.ResetRequest
	ResetAfter     = faultproxy.ResetAfter
	ResetAnswer    = faultproxy.ResetAnswer
	Stall          = faultproxy.Stall
	StallAnswer    = faultproxy.StallAnswer
	SlowAnswer     = faultproxy.SlowAnswer
	InternalError  = faultproxy.InternalError
	SlowDown       = faultproxy.SlowDown
	CorruptRequest = faultproxy.CorruptRequest
	CorruptAnswer  = faultproxy.CorruptAnswer
	LateRequest    = faultproxy.LateRequest
)

// Kinds are all kinds of faults.
var Kinds = faultproxy.Kinds

// NewProxy starts a proxy; it ends with the test.
func (s *Server) NewProxy(t testing.TB) *Proxy {
	t.Helper()
	return &Proxy{faultproxy.Start(t, s.Endpoint, s.transport(), s.cert), s}
}

// URL is like [Server.URL], for requests through the proxy.
func (p *Proxy) URL(bucket, prefix string, settings ...string) *url.URL {
	return p.server.urlAt(p.Endpoint, bucket, prefix, settings)
}

// Matching returns a Match for a method and a part of the query; "" matches all.
func Matching(method, query string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		matchesQuery := query == "" || r.URL.Query().Has(query) || r.URL.Query().Get("x-id") == query
		return (method == "" || r.Method == method) && matchesQuery
	}
}

// LimitPages makes the server itself end each page of a listing after size entries.
func (p *Proxy) LimitPages(size int) {
	p.Imitate(func(r *http.Request) (int, string) {
		query := r.URL.Query()
		limits := map[string]string{"list-type": "max-keys", "versions": "max-keys", "uploads": "max-uploads", "uploadId": "max-parts"}
		for listing, limit := range limits {
			if r.Method == http.MethodGet && query.Has(listing) {
				query.Set(limit, strconv.Itoa(size))
				r.URL.RawQuery = query.Encode()
				p.sign(r)
			}
		}
		return 0, ""
	}, nil)
}
