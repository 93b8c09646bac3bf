package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// served is a server under test.
type served struct {
	t       *testing.T
	options Options
	dir     string
	log     lockedBuffer
	addr    net.Addr

	mu             sync.Mutex
	ready, healthy error
	now            time.Time
}

func newServed(t *testing.T, c config.Server) *served {
	t.Helper()
	s := &served{t: t, dir: t.TempDir(), now: time.Now()}
	s.options = Options{
		Config: c,
		Page: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprintf(w, "page of %s", r.URL.Path)
		}),
		Metrics: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "etcdha_metric 1\n") }),
		Ready:   func() error { return s.get(&s.ready) },
		Healthy: func() error { return s.get(&s.healthy) },
		Now: func() time.Time {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.now
		},
		Log: slog.New(slog.NewTextHandler(&s.log, nil)),
	}
	return s
}

func (s *served) get(err *error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *err
}

func (s *served) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// start serves until the test ends.
func (s *served) start() *served {
	s.t.Helper()
	l, err := Listen(s.options)
	if err != nil {
		s.t.Fatal(err)
	}
	s.addr = l.Addr()
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, l, s.options) }()
	s.t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			s.t.Errorf("Serve: %v", err)
		}
	})
	return s
}

func (s *served) url(path string) string { return "https://" + s.addr.String() + path }

// file writes a file of the configuration.
func (s *served) file(name, content string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// copy replaces a file of the configuration by another file.
func (s *served) copy(name, from string) string {
	s.t.Helper()
	content, err := os.ReadFile(from)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.file(name, string(content))
}

// answer is a response.
type answer struct {
	code   int
	body   string
	header http.Header
	peer   *x509.Certificate
}

// ask sends a request on its own connection.
func ask(t *testing.T, config *tls.Config, method, url string, change func(*http.Request)) (answer, error) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(r)
	}

	got, err := client.Do(r)
	if err != nil {
		return answer{}, err
	}
	defer got.Body.Close()

	body, err := io.ReadAll(got.Body)
	a := answer{code: got.StatusCode, body: string(body), header: got.Header}
	if got.TLS != nil {
		a.peer = got.TLS.PeerCertificates[0]
	}
	return a, err
}

// ask requests a path without verifying the server, as a browser does after a warning.
func (s *served) ask(path string, change func(*http.Request)) answer {
	s.t.Helper()
	a, err := ask(s.t, anybody(), http.MethodGet, s.url(path), change)
	if err != nil {
		s.t.Fatal(err)
	}
	return a
}

func anybody() *tls.Config {
	return &tls.Config{InsecureSkipVerify: true} //nolint:gosec // tests that verify the certificate say so
}

// clientOf returns the TLS configuration of a client with a certificate of the CA.
func clientOf(t *testing.T, ca *pkitest.CA) *tls.Config {
	t.Helper()
	cert := ca.Pair(t, "client")
	c := anybody()
	// Sent even if the server names other CAs.
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	return c
}

// lockedBuffer is a log that can be read while it is written.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

var errStands = errors.New("nothing was done for 5m0s")
