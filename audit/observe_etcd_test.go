package audit

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// hanging takes all of the time for requests that nobody answers.
type hanging struct{ membership.Reader }

func (h hanging) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	s, err := h.Reader.Status(ctx, endpoint)
	return s, hang(ctx, err)
}

func (h hanging) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	l, err := h.Reader.Members(ctx, endpoint, linearizable)
	return l, hang(ctx, err)
}

func hang(ctx context.Context, err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		<-ctx.Done()
	}
	return err
}

// Without quorum, most requests get no answer. The members are observed nevertheless, within any time limit.
func TestMembersWithoutQuorumInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := membershiptest.New(t, "m1\nm2 paused\nm3 paused")
		options := Options{Etcd: hanging{c}, Endpoints: c.Endpoints()[:1], Timeout: 6 * time.Second, Now: time.Now}
		ctx, cancel := context.WithTimeout(t.Context(), options.Timeout)
		defer cancel()
		o := new(observation)
		if err := o.observeMembers(ctx, options); err != nil {
			t.Fatal(err)
		}
		expect.Equal(t, "has quorum", o.etcd.HasQuorum, false)
		if len(o.etcd.Members) != 3 {
			t.Fatalf("got the members %+v, want 3", o.etcd.Members)
		}
		if o.etcd.Members[0].Status == nil {
			t.Errorf("got no status of the first member, want one: %+v", o.etcd)
		}
	})
}

// Only a TLS alert proves that a port refuses clients without a certificate. With --listen-client-http-urls, the client
// port does not answer HTTP requests, and may be open nevertheless.
func TestPortsWithoutCertificate(t *testing.T) {
	start := func(auth tls.ClientAuthType, newest uint16) *httptest.Server {
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		s.TLS, s.Config.ErrorLog = &tls.Config{ClientAuth: auth, MaxVersion: newest}, log.New(io.Discard, "", 0)
		http2test.Start(s)
		t.Cleanup(s.Close)
		return s
	}
	open := start(tls.NoClientCert, tls.VersionTLS13)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	rpc := grpc.NewServer(grpc.Creds(credentials.NewServerTLSFromCert(&open.TLS.Certificates[0])))
	go func() { _ = rpc.Serve(listener) }() // until Stop
	t.Cleanup(rpc.Stop)

	for _, c := range []struct {
		name, url     string
		open, refused bool
	}{
		{"open", open.URL, true, false},
		{"TLS 1.3 with client certificates", start(tls.RequireAnyClientCert, tls.VersionTLS13).URL, false, true},
		{"TLS 1.2 with client certificates", start(tls.RequireAnyClientCert, tls.VersionTLS12).URL, false, true},
		{"only gRPC", "https://" + listener.Addr().String(), false, false},
	} {
		p := port{url: c.url}
		p.probe(t.Context())
		expect.Equal(t, c.name+": has a certificate", p.cert != nil, true)
		expect.Equal(t, c.name+": open", p.open, c.open)
		expect.Equal(t, c.name+": refused", p.refused, c.refused)
	}
}
