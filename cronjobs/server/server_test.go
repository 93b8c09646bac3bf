package server

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

const loopback = "127.0.0.1:0"

func TestLoopbackNeedsNoAuth(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback}).start()
	for path, want := range map[string]string{
		"/": "page of /", "/cluster/a": "page of /cluster/a", "/metrics": "etcdha_metric 1\n", "/healthz": "ok\n", "/readyz": "ok\n",
	} {
		if got := s.ask(path, nil); got.code != http.StatusOK || got.body != want {
			t.Errorf("%s: %d %q", path, got.code, got.body)
		}
	}
	plain, err := ask(t, nil, http.MethodGet, "http://"+s.addr.String()+"/metrics", nil)
	if err == nil && plain.code == http.StatusOK {
		t.Errorf("answered without TLS: %q", plain.body)
	}
}

func TestHealthReasons(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback}).start()
	s.set(func() { s.healthy, s.ready = errStands, errors.New("the configuration has no cluster") })
	for path, want := range map[string]string{"/healthz": "nothing was done for 5m0s\n", "/readyz": "the configuration has no cluster\n"} {
		got := s.ask(path, nil)
		expect.Equal(t, path+": status", got.code, http.StatusServiceUnavailable)
		expect.Equal(t, path+": body", got.body, want)
		if kind := got.header.Get("Content-Type"); !strings.HasPrefix(kind, "text/plain") {
			t.Errorf("%s: got the Content-Type %q, want text/plain", path, kind)
		}
	}
	s.set(func() { s.healthy = nil })
	if got := s.ask("/healthz", nil); got.code != http.StatusOK {
		t.Errorf("healthy again: %d", got.code)
	}
}

// A page of another site must not read this one through a name that resolves to loopback.
func TestForeignNamesAreRefusedOnLoopback(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback}).start()
	_, port, _ := net.SplitHostPort(s.addr.String())
	as := func(host string) func(*http.Request) { return func(r *http.Request) { r.Host = host } }

	for _, host := range []string{"evil.example", "evil.example:" + port, "localhost.evil.example", "127.0.0.1.evil.example"} {
		for _, path := range []string{"/", "/metrics"} {
			if got := s.ask(path, as(host)); got.code != http.StatusMisdirectedRequest || strings.Contains(got.body, "page") {
				t.Errorf("%s%s: %d %q", host, path, got.code, got.body)
			}
		}
	}

	for _, host := range []string{
		"localhost", "LOCALHOST:" + port, "localhost.", "page.localhost", "127.0.0.1", "[::1]", "[::1]:" + port, "192.0.2.1",
	} {
		if got := s.ask("/", as(host)); got.code != http.StatusOK {
			t.Errorf("%s: %d %q", host, got.code, got.body)
		}
	}

	if got := s.ask("/healthz", as("evil.example")); got.code != http.StatusOK {
		t.Errorf("health is refused: %d", got.code)
	}
}

func TestOnlyReads(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback}).start()
	for _, method := range []string{http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions, http.MethodTrace} {
		for _, path := range []string{"/", "/metrics", "/healthz", "/readyz"} {
			got, err := ask(t, anybody(), method, s.url(path), nil)
			request := method + " " + path
			if err != nil {
				t.Fatalf("%s: %v", request, err)
			}
			expect.Equal(t, request+": status", got.code, http.StatusMethodNotAllowed)
			expect.Equal(t, request+": Allow", got.header.Get("Allow"), "GET, HEAD")
		}
	}
	got, err := ask(t, anybody(), http.MethodHead, s.url("/readyz"), nil)
	expect.NoError(t, err)
	expect.Equal(t, "HEAD: status", got.code, http.StatusOK)
	expect.Equal(t, "HEAD: body", got.body, "")
}

func TestSecurityHeaders(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback})
	s.options.Config.TokenFile = s.file("token", "t0ken")
	s.start()

	for _, path := range []string{"/", "/metrics", "/healthz", "/none"} { // some of them are refused
		h := s.ask(path, nil).header
		csp := h.Get("Content-Security-Policy")
		for _, part := range []string{
			"default-src 'none'", "script-src 'self'", "style-src 'self'", "connect-src 'self'", "img-src 'self' data:;", "frame-ancestors 'none'",
		} {
			if !strings.Contains(csp, part) {
				t.Errorf("%s: no %s in %q", path, part, csp)
			}
		}
		expect.Equal(t, path+": Cache-Control", h.Get("Cache-Control"), "no-store")
		expect.Equal(t, path+": X-Content-Type-Options", h.Get("X-Content-Type-Options"), "nosniff")
		expect.Equal(t, path+": Referrer-Policy", h.Get("Referrer-Policy"), "no-referrer")
	}

	long := func(r *http.Request) { r.Header.Set("X-Long", strings.Repeat("x", 32<<10)) }
	if got := s.ask("/healthz", long); got.code != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("a header of 32 KiB: %d", got.code)
	}
}

func TestSelfSignedCertificate(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback}).start()
	cert := s.ask("/healthz", nil).peer
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	for _, host := range []string{"localhost", "127.0.0.1", "::1", name} {
		if err := cert.VerifyHostname(host); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
	trusting := anybody()
	trusting.InsecureSkipVerify, trusting.RootCAs = false, pool
	if got, err := ask(t, trusting, http.MethodGet, s.url("/healthz"), nil); err != nil || got.code != http.StatusOK {
		t.Errorf("a client that trusts it: %d, %v", got.code, err)
	}
	if life := cert.NotAfter.Sub(s.now); life < selfSignedLifetime-time.Minute || life > selfSignedLifetime {
		t.Errorf("valid for %s", life)
	}
	sum := sha256.Sum256(cert.Raw)
	if fingerprint := hex.EncodeToString(sum[:]); !strings.Contains(s.log.String(), fingerprint) {
		t.Errorf("no fingerprint %s in the log:\n%s", fingerprint, s.log.String())
	}
	if again := s.ask("/healthz", nil).peer; !again.Equal(cert) {
		t.Error("each connection gets a new certificate")
	}

	s.set(func() { s.now = s.now.Add(selfSignedLifetime - selfSignedRenewal + time.Minute) }) // a daemon that runs for a year
	if renewed := s.ask("/healthz", nil).peer; renewed.Equal(cert) || renewed.NotAfter.Sub(cert.NotAfter) < 300*24*time.Hour {
		t.Errorf("not renewed: valid until %s", renewed.NotAfter)
	}
}

func TestSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "etcdha.sock")
	s := newServed(t, config.Server{Listen: "unix://" + path}).start()
	if info, err := os.Stat(path); err != nil || info.Mode() != os.ModeSocket|0o600 {
		t.Fatalf("socket: %v, %v", info, err)
	}

	client := &http.Client{
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", path)
		}},
	}
	r, err := client.Get("http://etcdha/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if body, err := io.ReadAll(r.Body); string(body) != "etcdha_metric 1\n" || err != nil {
		t.Errorf("%q, %v", body, err)
	}

	if _, err := Listen(Options{Config: config.Server{Listen: "unix://" + s.file("kept", "x")}}); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("at a file: %v", err)
	}
}

func TestListenFails(t *testing.T) {
	s := newServed(t, config.Server{})
	ca := pkitest.New(t)
	certFile, keyFile := ca.Issue(t, "tls")
	other, _ := ca.Issue(t, "other")
	empty, none := s.file("empty", "\n"), filepath.Join(s.dir, "none")

	for name, c := range map[string]config.Server{
		"no authentication":         {Listen: "0.0.0.0:0"},
		"no token in the file":      {Listen: loopback, TokenFile: empty},
		"no token file":             {Listen: loopback, TokenFile: none},
		"no CA in the file":         {Listen: loopback, ClientCAFile: keyFile},
		"no certificate file":       {Listen: loopback, CertFile: none, KeyFile: keyFile},
		"a certificate, no key":     {Listen: loopback, CertFile: certFile},
		"another certificate's key": {Listen: loopback, CertFile: other, KeyFile: keyFile},
		"no address":                {Listen: "nowhere"},
		"no directory":              {Listen: "unix://" + filepath.Join(none, "s.sock")},
	} {
		s.options.Config = c
		l, err := Listen(s.options)
		if err == nil {
			l.Close()
			t.Errorf("%s: no error", name)
		}
	}

	s.options.Config = config.Server{Listen: "0.0.0.0:0"}
	if _, err := Listen(s.options); !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, "server.tokenFile") {
		t.Errorf("%v, hint %q", err, fail.Hint(err))
	}
}

// Serve lets a current answer finish, and then frees the address.
func TestShutdown(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback})
	asked, goOn := make(chan struct{}), make(chan struct{})
	s.options.Page = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(asked)
		<-goOn
		_, _ = fmt.Fprint(w, "whole")
	})

	l, err := Listen(s.options)
	if err != nil {
		t.Fatal(err)
	}
	s.addr = l.Addr()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, l, s.options) }()

	got := make(chan answer, 1)
	go func() { a, _ := ask(t, anybody(), http.MethodGet, s.url("/"), nil); got <- a }()
	<-asked

	cancel()
	for { // until new connections are refused
		c, err := net.Dial("tcp", s.addr.String())
		if err != nil {
			break
		}
		c.Close()
	}

	close(goOn)
	if a := <-got; a.body != "whole" {
		t.Errorf("%+v", a)
	}
	if err := <-ended; err != nil {
		t.Errorf("Serve: %v", err)
	}

	again, err := net.Listen("tcp", s.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	again.Close()
}

func TestListenerFails(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback})
	l, err := Listen(s.options)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if err := Serve(t.Context(), l, s.options); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Serve: %v", err)
	}
}

// A panic in a handler ends only its own answer. The log has the stack.
func TestHandlerPanics(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback})
	s.options.Page = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "half a page")
		panic("a bug of the page")
	})
	s.start()
	if got, err := ask(t, anybody(), http.MethodGet, s.url("/"), nil); err == nil {
		t.Errorf("the interrupted answer looks complete: %+v", got)
	}
	if got := s.ask("/healthz", nil); got.code != http.StatusOK {
		t.Errorf("health: %d %q", got.code, got.body)
	}
	if log := s.log.String(); !strings.Contains(log, "a bug of the page") || !strings.Contains(log, "server.TestHandlerPanics") {
		t.Errorf("the log has no stack: %s", log)
	}
}
