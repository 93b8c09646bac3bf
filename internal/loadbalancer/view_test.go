package loadbalancer

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/http2test"
)

// Three apiservers of kubeadm behind a load balancer, one of them without etcd.
func TestView(t *testing.T) {
	cert := func(serial byte, host, ip string) *x509.Certificate {
		return &x509.Certificate{
			Raw:         []byte{serial},
			DNSNames:    []string{host, "kubernetes", "kubernetes.default.svc", "api.example.com"},
			IPAddresses: []net.IP{net.ParseIP("10.96.0.1"), net.ParseIP(ip)},
		}
	}
	sound, broken, silent := cert(1, "cp-1", "192.0.2.10"), cert(2, "cp-2", "192.0.2.11"), cert(3, "cp-3", "192.0.2.12")
	noEtcd, refused := errors.New("not ready: etcd failed"), errors.New("connection refused")

	v := newView("api.example.com", []answer{
		{cert: silent, err: anonymous.ErrSilent}, {cert: broken}, {cert: sound}, {cert: broken, err: noEtcd},
		{err: refused}, {cert: sound}, {cert: broken, err: anonymous.ErrSilent},
	})

	var got []string
	for _, b := range v.Backends {
		got = append(got, fmt.Sprintf("%s: %d of %d not ready, %v", strings.Join(b.Names, " "), b.NotReady, b.Connections, b.Err))
	}
	want := []string{
		"cp-1: 0 of 2 not ready, <nil>",
		"cp-2: 1 of 3 not ready, not ready: etcd failed",
		"cp-3: 0 of 1 not ready, " + anonymous.ErrSilent.Error(),
	}
	expect.Equal(t, "connections", v.Connections, 7)
	expect.Equal(t, "unanswered connections", v.Unanswered, 1)
	expect.ErrorIs(t, v.Err, refused)
	expect.Equal(t, "servers", got, want)
}

// Apiservers without host names of their own are named by their addresses, or by their certificates.
func TestViewWithoutNames(t *testing.T) {
	common := []string{"kubernetes", "api.example.com"}
	v := newView("api.example.com", []answer{
		{cert: &x509.Certificate{Raw: []byte{1}, DNSNames: common}},
		{cert: &x509.Certificate{Raw: []byte{2}, DNSNames: common}},
		{cert: &x509.Certificate{Raw: []byte{3}, DNSNames: common, IPAddresses: []net.IP{net.ParseIP("192.0.2.10")}}},
	})
	var names []string
	for _, b := range v.Backends {
		names = append(names, b.Names...)
	}
	if want := []string{"192.0.2.10", "certificate 4bf5122f3445", "certificate dbc1b4c900ff"}; !slices.Equal(names, want) {
		t.Errorf("got %q, expected %q", names, want)
	}
}

// An apiserver is asked over TLS, without credentials.
func TestLookAsksReadyzOverTLSWithoutCredentials(t *testing.T) {
	status, body := http.StatusOK, "ok"
	server := http2test.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" || len(r.TLS.PeerCertificates) > 0 {
			t.Errorf("%s with %d certificates", r.URL, len(r.TLS.PeerCertificates))
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body) // the client reports a lost connection
	}))
	defer server.Close()
	address := server.Listener.Addr().String()

	stranger := httptest.NewServer(http.NotFoundHandler()) // without TLS
	defer stranger.Close()
	mute := Server{Address: netip.MustParseAddrPort(stranger.Listener.Addr().String())}
	if got := AskAnonymously(t.Context(), []Server{mute}); got != Unknown {
		t.Errorf("nobody answers: anonymous clients are %q", got)
	}

	for _, c := range []struct {
		status int
		body   string
		want   string
		known  Anonymous
	}{
		{http.StatusOK, "ok", "<nil>", Allowed},
		{
			http.StatusInternalServerError,
			"[+]ping ok\n[-]etcd failed: reason withheld\n[-]informer-sync failed: reason withheld\nreadyz check failed\n",
			"not ready: etcd, informer-sync failed",
			Allowed,
		},
		{http.StatusServiceUnavailable, "", "not ready: status 503", Unknown},
		{http.StatusUnauthorized, "", anonymous.ErrSilent.Error(), Refused},
	} {
		status, body = c.status, c.body
		v := Look(t.Context(), address, 3)
		if len(v.Backends) != 1 {
			t.Fatalf("status %d: got the backends %+v, want one", c.status, v.Backends)
		}
		expect.Equal(t, fmt.Sprintf("status %d: connections", c.status), v.Backends[0].Connections, 3)
		expect.Equal(t, fmt.Sprintf("status %d: error", c.status), fmt.Sprint(v.Backends[0].Err), c.want)
		if got := AskAnonymously(t.Context(), []Server{mute, {Address: netip.MustParseAddrPort(address)}}); got != c.known {
			t.Errorf("status %d: anonymous clients are %q, expected %q", c.status, got, c.known)
		}
	}

	v := Look(t.Context(), mute.Address.String(), 3)
	expect.Equal(t, "backends of a mute server", len(v.Backends), 0)
	expect.Equal(t, "unanswered connections to a mute server", v.Unanswered, 3)
	if v.Err == nil {
		t.Error("got no error for a mute server, want one")
	}
}

// An apiserver that has just started refuses everybody until it has read the rules of RBAC. That does not count, unless it
// stays so.
func TestRefusalOfAStartingAPIServerDoesNotCount(t *testing.T) {
	asked := 0
	server := http2test.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked++; asked == 1 {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	started := []Server{{Address: netip.MustParseAddrPort(server.Listener.Addr().String())}}
	if got := AskAnonymously(t.Context(), started); got != Allowed || asked != 2 {
		t.Errorf("anonymous clients are %q after %d requests", got, asked)
	}

	strict := http2test.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer strict.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
	defer cancel()
	if got := AskAnonymously(ctx, []Server{{Address: netip.MustParseAddrPort(strict.Listener.Addr().String())}}); got != Refused {
		t.Errorf("anonymous clients are %q, and stay refused", got)
	}
}

// A panic in a goroutine would end the daemon. The caller gets it, and can recover from it.
func TestPanicReachesTheCaller(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{ConnectStart: func(string, string) { panic("a bug") }})
	err := func() (err error) {
		defer fail.Catch(&err)
		Look(ctx, server.Listener.Addr().String(), 3)
		return nil
	}()
	if err == nil || err.Error() != "panic: a bug" {
		t.Errorf("got %v", err)
	}
}
