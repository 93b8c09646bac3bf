// Package server serves a daemon's status page, metrics and health endpoints.
//
// The server uses TLS, with a self-signed certificate if none is configured. On a Unix socket, which only its owner can
// use, the server uses plain HTTP.
//
// On loopback and on a socket, authentication is required only if it is configured. On any other address, clients must
// present the token or a client certificate. The health endpoints are always public.
//
// The token and certificate files are read again for each connection and request, so rotation takes effect immediately.
package server

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/listen"
)

// Options configure the server.
type Options struct {
	Config  config.Server
	Page    http.Handler
	Metrics http.Handler

	// Ready returns an error if the daemon cannot do its work. Unauthenticated clients can see the error text.
	Ready func() error

	// Healthy returns an error if the daemon hangs. Unauthenticated clients can see the error text.
	Healthy func() error

	Now func() time.Time
	Log *slog.Logger
}

// Serve serves requests on l until ctx ends. It then closes l, lets current requests finish, and returns nil. The
// listener must come from [Listen] with the same options.
func Serve(ctx context.Context, l net.Listener, o Options) error {
	return listen.Serve(ctx, l, handler(o, l.Addr()), o.Log)
}

// handler returns the handler for all routes. The listening address determines whether clients must authenticate.
func handler(o Options, at net.Addr) http.Handler {
	g := guard{token: tokenFile{path: o.Config.TokenFile, log: o.Log}, authRequired: needsAuth(o.Config, at), loopback: isLoopback(at)}
	mux := listen.Health{Alive: ok(o.Healthy), Ready: ok(o.Ready), Metrics: g.wrap(o.Metrics)}.Routes()
	mux.Handle("/", g.wrap(o.Page))
	return mux
}

func ok(check func() error) func() (string, error) {
	return func() (string, error) { return "ok", check() }
}
