package listen

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// headerTimeout limits both reading the request header and the TLS handshake.
	headerTimeout = 10 * time.Second
	readTimeout   = 30 * time.Second
	// writeTimeout is enough for the metrics of many hundred clusters over a slow connection.
	writeTimeout = time.Minute
	idleTimeout  = 2 * time.Minute
	// maxHeader limits the request header in bytes. It is enough for a token and the headers of a browser.
	maxHeader = 16 << 10
	// shutdownTimeout is how long running requests may continue after the shutdown has started.
	shutdownTimeout = 5 * time.Second
)

// Health provides the health checks and metrics of a process, for probes and Prometheus.
type Health struct {
	// Alive returns an error if the process hangs. Ready returns an error if the process cannot do its work. The returned
	// texts and errors are served without authentication.
	Alive, Ready func() (string, error)

	Metrics http.Handler
}

// Routes returns a handler for /healthz, /readyz and /metrics.
func (h Health) Routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/healthz", checkHandler(h.Alive))
	mux.Handle("/readyz", checkHandler(h.Ready))
	mux.Handle("/metrics", h.Metrics)
	return mux
}

// checkHandler returns a handler that runs a health check and responds with the resulting text or error.
func checkHandler(check func() (string, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		text, err := check()
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = fmt.Fprintln(w, text) // an error means that the client has left
	})
}

// Serve serves HTTP on a listener until the context ends. It then closes the listener, lets running requests finish, and
// returns nil.
func Serve(ctx context.Context, l net.Listener, handler http.Handler, log *slog.Logger) error {
	server := &http.Server{
		Handler:           hardened(recoverPanics(log, handler)),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeader,
		// Most server errors are failed handshakes with clients that do not trust the certificate. Those clients report
		// the error themselves, so the debug level is enough.
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	Limit(server)

	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close() // interrupts clients that are too slow
		}
	})

	err := server.Serve(l)
	if stop() {
		return fmt.Errorf("serve at %s: %w", l.Addr(), errors.Join(err, server.Close()))
	}
	<-ended
	return nil
}

// recoverPanics wraps a handler to log its panics. After a panic, the connection is closed, so that the client notices the
// incomplete response.
func recoverPanics(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := func() (err error) {
			defer fail.Recover(log, &err)
			next.ServeHTTP(w, r)
			return nil
		}()
		if err != nil {
			panic(http.ErrAbortHandler)
		}
	})
}

// policy is the Content-Security-Policy. It allows a page to load only files from this server. Forms are allowed, because
// the status page uses a form for its filter. Inline images are allowed, because that page changes its icon when the server is gone.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// hardened allows only GET and HEAD, and sets headers that forbid caching and embedding in other sites.
func hardened(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")

		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			h.Set("Allow", "GET, HEAD")
			http.Error(w, "only GET and HEAD", http.StatusMethodNotAllowed)
			return
		}

		next.ServeHTTP(w, r)
	})
}
