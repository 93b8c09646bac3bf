package server

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

func bearer(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

func basic(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

// A token is needed beyond loopback, and on loopback as well if it is configured.
func TestToken(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback})
	s.options.Config.TokenFile = s.file("token", "  t0ken: of this\r\nand what somebody noted below\n")
	s.start()

	for _, path := range []string{"/", "/metrics", "/cluster/a", "/style.css"} {
		got := s.ask(path, nil)
		challenges := strings.Join(got.header.Values("WWW-Authenticate"), "; ")
		expect.Equal(t, path+": status", got.code, http.StatusUnauthorized)
		if strings.Contains(got.body, "page") || strings.Contains(got.body, "metric") {
			t.Errorf("%s: got the body %q, want neither the page nor metrics", path, got.body)
		}
		if !strings.Contains(challenges, "Bearer ") || !strings.Contains(challenges, "Basic ") {
			t.Errorf("challenges: %q", challenges)
		}
	}

	for name, change := range map[string]func(*http.Request){
		"another": bearer("t0ken"), "none": bearer(""), "longer": bearer("t0ken: of this one"), "as a name": basic("t0ken: of this", ""),
		"another password": basic("admin", "t0ken"),
		"another scheme":   func(r *http.Request) { r.Header.Set("Authorization", "Digest t0ken: of this") },
	} {
		if got := s.ask("/", change); got.code != http.StatusUnauthorized {
			t.Errorf("%s: %d", name, got.code)
		}
	}

	for name, change := range map[string]func(*http.Request){
		"bearer": bearer("t0ken: of this"), "a browser": basic("anybody", "t0ken: of this"), "no name": basic("", "t0ken: of this"),
		"by another name": func(r *http.Request) { bearer("t0ken: of this")(r); r.Host = "etcdha.example" },
	} {
		if got := s.ask("/metrics", change); got.code != http.StatusOK || got.body != "etcdha_metric 1\n" {
			t.Errorf("%s: %d %q", name, got.code, got.body)
		}
	}

	for _, path := range []string{"/healthz", "/readyz"} {
		if got := s.ask(path, nil); got.code != http.StatusOK {
			t.Errorf("%s: %d", path, got.code)
		}
	}

	if log := s.log.String(); strings.Contains(log, "t0ken") {
		t.Errorf("the log contains the token:\n%s", log)
	}
}

func TestNeedsAuth(t *testing.T) {
	beyond := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}
	everywhere := &net.TCPAddr{IP: net.IPv6unspecified}
	here4, here6 := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}, &net.TCPAddr{IP: net.IPv6loopback}
	socket := &net.UnixAddr{Name: "s", Net: "unix"}

	for _, c := range []struct {
		config config.Server
		at     net.Addr
		want   bool
	}{
		{config.Server{}, here4, false},
		{config.Server{}, here6, false},
		{config.Server{}, socket, false},
		{config.Server{}, beyond, true},
		{config.Server{}, everywhere, true},
		{config.Server{TokenFile: "t"}, here4, true},
		{config.Server{TokenFile: "t"}, socket, true},
		{config.Server{ClientCAFile: "c"}, here6, true},
		{config.Server{ClientCAFile: "c"}, beyond, true},
	} {
		if got := needsAuth(c.config, c.at); got != c.want {
			t.Errorf("%+v at %s: %v", c.config, c.at, got)
		}
	}
}

func TestTokenIsRotated(t *testing.T) {
	s := newServed(t, config.Server{Listen: loopback})
	s.options.Config.TokenFile = s.file("token", "first")
	s.start()

	s.file("token", "second")
	if got := s.ask("/", bearer("first")); got.code != http.StatusUnauthorized {
		t.Errorf("with the old token: %d", got.code)
	}
	if got := s.ask("/", bearer("second")); got.code != http.StatusOK {
		t.Errorf("with the new token: %d", got.code)
	}

	s.file("token", "\n") // half-written
	for range 3 {
		if got := s.ask("/", bearer("second")); got.code != http.StatusOK {
			t.Errorf("while the file is empty: %d", got.code)
		}
		if got := s.ask("/", bearer("")); got.code != http.StatusUnauthorized {
			t.Errorf("without a token: %d", got.code)
		}
	}
	if n := strings.Count(s.log.String(), "keeps using"); n != 1 {
		t.Errorf("logged %d times:\n%s", n, s.log.String())
	}
}

func TestClientCertificate(t *testing.T) {
	ours, theirs := pkitest.New(t), pkitest.New(t)
	s := newServed(t, config.Server{Listen: loopback})
	s.options.Config.ClientCAFile = s.copy("ca.crt", ours.File)
	s.start()
	if got, err := ask(t, clientOf(t, ours), http.MethodGet, s.url("/"), nil); err != nil || got.code != http.StatusOK {
		t.Errorf("with a certificate: %d, %v", got.code, err)
	}
	if got, err := ask(t, clientOf(t, theirs), http.MethodGet, s.url("/"), nil); err == nil {
		t.Errorf("with a certificate of another CA: %d %q", got.code, got.body)
	}
	if got := s.ask("/", nil); got.code != http.StatusUnauthorized {
		t.Errorf("without: %d", got.code)
	}
	if got := s.ask("/", bearer("")); got.code != http.StatusUnauthorized {
		t.Errorf("with an empty token, and none configured: %d", got.code)
	}
	if got := s.ask("/healthz", nil); got.code != http.StatusOK {
		t.Errorf("health without a certificate: %d", got.code)
	}

	s.copy("ca.crt", theirs.File) // replaces the CA
	if got, err := ask(t, clientOf(t, theirs), http.MethodGet, s.url("/"), nil); err != nil || got.code != http.StatusOK {
		t.Errorf("with a certificate of the new CA: %d, %v", got.code, err)
	}
	if got, err := ask(t, clientOf(t, ours), http.MethodGet, s.url("/"), nil); err == nil {
		t.Errorf("with a certificate of the old CA: %d %q", got.code, got.body)
	}
}

// If both are configured, either one is enough.
func TestTokenOrCertificate(t *testing.T) {
	ca := pkitest.New(t)
	s := newServed(t, config.Server{Listen: loopback})
	s.options.Config.ClientCAFile, s.options.Config.TokenFile = s.copy("ca.crt", ca.File), s.file("token", "t")
	s.start()
	if got, err := ask(t, clientOf(t, ca), http.MethodGet, s.url("/"), nil); err != nil || got.code != http.StatusOK {
		t.Errorf("with a certificate: %d, %v", got.code, err)
	}
	if got := s.ask("/", bearer("t")); got.code != http.StatusOK {
		t.Errorf("a token: %d", got.code)
	}
	if got := s.ask("/", nil); got.code != http.StatusUnauthorized {
		t.Errorf("neither: %d", got.code)
	}
}

func TestServerCertificateIsRotated(t *testing.T) {
	first, second := pkitest.New(t), pkitest.New(t)
	s := newServed(t, config.Server{Listen: loopback})
	write := func(a *pkitest.CA) {
		cert, key := a.Issue(t, "tls")
		s.options.Config.CertFile, s.options.Config.KeyFile = s.copy("tls.crt", cert), s.copy("tls.key", key)
	}
	write(first)
	s.start()

	ask := func(pool *x509.CertPool) error {
		c := anybody()
		c.InsecureSkipVerify, c.RootCAs = false, pool
		_, err := ask(t, c, http.MethodGet, s.url("/healthz"), nil)
		return err
	}

	if err := ask(first.Pool); err != nil {
		t.Error(err)
	}

	cert, _ := second.Issue(t, "tls")
	s.copy("tls.crt", cert) // the key follows below
	if err := ask(first.Pool); err != nil {
		t.Errorf("with the old key: %v", err)
	}

	write(second)
	if err := ask(second.Pool); err != nil {
		t.Errorf("with the new certificate: %v", err)
	}

	if err := os.Remove(s.options.Config.KeyFile); err != nil {
		t.Fatal(err)
	}
	if err := ask(second.Pool); err != nil {
		t.Errorf("without the file: %v", err)
	}

	if log := s.log.String(); strings.Contains(log, "made here") || strings.Count(log, "keeps using") != 2 {
		t.Errorf("log:\n%s", log)
	}
}

// A browser asks its user for the token, but not because of a script that refreshes the page: the script
// would wait until the user answers.
func TestScriptsGetNoPasswordPrompt(t *testing.T) {
	g := guard{authRequired: true}
	for dest, asked := range map[string]bool{"": true, "document": true, "image": true, "empty": false} {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.Header.Set("Sec-Fetch-Dest", dest)
		g.wrap(http.NotFoundHandler()).ServeHTTP(w, r)
		got := strings.Contains(strings.Join(w.Header().Values("WWW-Authenticate"), ", "), "Basic")
		if w.Code != http.StatusUnauthorized || got != asked {
			t.Errorf("%q: %d, asked for a password: %v", dest, w.Code, got)
		}
	}
}
