package etcdclient_test

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

func TestWhyAConnectionFails(t *testing.T) {
	ours, other := pkitest.New(t), pkitest.New(t)
	serverCert, serverKey := ours.Issue(t, "server")
	cert, key := ours.Issue(t, "client")
	otherCert, otherKey := other.Issue(t, "client")
	oldCert, oldKey := ours.Issue(t, "old-client", expired)
	earlyCert, earlyKey := ours.Issue(t, "early-client", notYetValid)
	strict := etcdtest.Start(t, func(c *embed.Config) {
		c.ClientTLSInfo.CertFile, c.ClientTLSInfo.KeyFile = serverCert, serverKey
		c.ClientTLSInfo.TrustedCAFile, c.ClientTLSInfo.ClientCertAuth = ours.File, true
	})
	plain := etcdtest.Start(t, nil)
	certified := func(name string, changes ...func(*x509.Certificate)) string {
		cert, key := ours.Issue(t, name, changes...)
		return "https://" + handshakes(t, cert, key, "h2")
	}
	trusting := etcdclient.Config{CACert: ours.File}
	good := etcdclient.Config{CACert: ours.File, Cert: cert, Key: key}

	serverOnly := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	clientOnly := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }
	wrongCert, wrongKey := ours.Issue(t, "server-only", serverOnly)

	for _, c := range []struct {
		name, endpoint string
		config         etcdclient.Config
		reason, hint   string
	}{
		{"all is well", strict, good, "", ""},
		{"all is well without TLS", plain, etcdclient.Config{}, "", ""},
		{"verification off", strict, etcdclient.Config{Cert: cert, Key: key, InsecureSkipVerify: true}, "", ""},
		{"nothing listens", "https://" + refusing(t), trusting, "connection refused", "is etcd running"},
		{"nobody answers", "https://" + silent(t), etcdclient.Config{CACert: ours.File, CommandTimeout: 100 * time.Millisecond}, "no " +
			"answer in time: the endpoint accepts connections, so it may be an etcd member that is waiting for a majority of the members",
			"start etcd on the other members' hosts"},
		{"another CA", strict, etcdclient.Config{CACert: other.File, Cert: cert, Key: key}, "the server's certificate is signed by a " +
			"CA that is not trusted here", "specify the CA that signed etcd's server certificates"},
		{"no CA", strict, etcdclient.Config{Cert: cert, Key: key}, "the server's certificate is signed by a CA that is not trusted " +
			"here", "specify the CA that signed etcd's server certificates"},
		{"no client certificate", strict, trusting, "the server requires a client certificate", "specify a client certificate and its key"},
		{"a client of another CA", strict, etcdclient.Config{CACert: ours.File, Cert: otherCert, Key: otherKey},
			"the server rejected this client certificate", "the certificate must be signed by the CA that etcd trusts"},
		{"a client certificate for servers", strict, etcdclient.Config{CACert: ours.File, Cert: wrongCert, Key: wrongKey},
			"the client certificate is not valid for client authentication", "the extended key usage clientAuth"},
		{"a server certificate for clients", certified("client-only", clientOnly), trusting,
			"the server's certificate is not valid for server authentication", "the extended key usage serverAuth"},
		{"a proxy of HTTP/1.1 over TLS", "https://" + handshakes(t, serverCert, serverKey, "http/1.1"), trusting,
			"the server does not support HTTP/2, which etcd uses", "if the endpoint is a proxy"},
		{"a proxy of TLS that knows no protocols", "https://" + handshakes(t, serverCert, serverKey), trusting,
			"the server does not support HTTP/2, which etcd uses", "if the endpoint is a proxy"},
		{
			"a proxy of HTTP/1.1",
			"http://" + answering(t, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"),
			etcdclient.Config{},
			"the server does not support HTTP/2, which etcd uses",
			"use https:// in the endpoint",
		},
		{"an IPv4 address in brackets", "https://[127.0.0.1]:1", trusting, "the endpoint is not a valid URL",
			"brackets only around an IPv6 address"},
		{"an endpoint without a port", "127.0.0.1", etcdclient.Config{}, "the endpoint has no port", "write https://HOST:PORT"},
		{"an IPv6 address without brackets", "http://::1:1", etcdclient.Config{}, "the endpoint is not a valid URL",
			"brackets only around an IPv6 address"},
		{"an old client certificate", strict, etcdclient.Config{CACert: ours.File, Cert: oldCert, Key: oldKey},
			"the client certificate " + oldCert + " expired on " + date(yesterday), "etcdha recover"},
		{"the same, and no server answers", "https://" + silent(t), etcdclient.Config{CACert: ours.File, Cert: oldCert, Key: oldKey,
			CommandTimeout: 100 * time.Millisecond}, "the client certificate " + oldCert + " expired on " + date(yesterday),
			"etcdha recover"},
		{
			"a client certificate of tomorrow",
			strict,
			etcdclient.Config{CACert: ours.File, Cert: earlyCert, Key: earlyKey},
			"the client certificate " + earlyCert + " is not valid before " + date(tomorrow),
			"compare the clocks",
		},
		{"no client certificate, but a password", strict, etcdclient.Config{CACert: ours.File, User: "root", Password: "x"},
			"the server requires a client certificate", "specify a client certificate and its key"},
		{"a server whose clock is ahead", "https://" + inTheFuture(t, serverCert, serverKey, ours), good, "the server rejected the " +
			"client certificate " + cert + " as expired, but it is valid from ", "compare the clocks of both hosts"},
		{"an old server certificate", certified("old", expired), trusting, "the server's certificate expired on " + date(yesterday),
			"etcdha recover"},
		{"a server certificate of tomorrow", certified("early", notYetValid), trusting,
			"the server's certificate is not valid before " + date(tomorrow), "compare the clocks"},
		{"no TLS to a server with it", http(strict), etcdclient.Config{}, "the connection was closed", "use https:// in the endpoint"},
		{"a server that closes", certified("closing"), trusting, "the connection was closed", "check that etcd is running"},
		{"TLS to a server without it", https(plain), trusting, "the connection was closed during the TLS handshake",
			"use http:// in the endpoint"},
		{"TLS to something else", "https://" + answering(t, "SSH-2.0-OpenSSH_9.9\n"), trusting,
			"the server does not speak TLS", "use http:// in the endpoint"},
		{"another address", certified("elsewhere", forElsewhere), trusting, "the server's certificate does not match the endpoint's host",
			"a host name or address that is listed in the certificate"},
		{"an address, not a name", certified("name", forName), trusting, "the server's certificate does not match the endpoint's host",
			"a host name or address that is listed in the certificate"},
		{"another name", localhost(certified("other-name", forName)), trusting,
			"the server's certificate does not match the endpoint's host",
			"a host name or address that is listed in the certificate"},
		{"a name, not an address", localhost(strict), good, "the server's certificate does not match the endpoint's host",
			"a host name or address that is listed in the certificate"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := ask(t, c.config, c.endpoint)
			reason := reasonOf(err, c.endpoint)
			if c.reason == "" {
				expect.Equal(t, "reason", reason, "")
			} else if !strings.HasPrefix(reason, c.reason) {
				t.Errorf("got the error %v, want a reason that begins with %q", err, c.reason)
			}
			expect.Contains(t, fail.Hint(err), c.hint)
			ofOthers := strings.NewReplacer("--trusted-ca-file", "", string(installer.Renew), "")
			if said := ofOthers.Replace(reasonOf(err, c.endpoint) + fail.Hint(err).Text); strings.Contains(said, "--") {
				t.Errorf("%q names a flag that a connection of a file does not have", said)
			}
		})
	}
}

func TestDialErrorsAreShort(t *testing.T) {
	const endpoint, dial = "https://192.0.2.3:2379", "dial tcp 192.0.2.3:2379: "

	for cause, want := range map[string]string{
		dial + "connect: connection refused":                        "connection refused",
		dial + "connect: no route to host":                          "no route to host",
		dial + "connect: network is unreachable":                    "network is unreachable",
		dial + "connect: connection timed out":                      "connection timed out",
		dial + "connect: permission denied":                         "the connection is not permitted",
		dial + "i/o timeout":                                        "i/o timeout",
		"dial tcp [2001:db8::3]:2379: connect: host is down":        "host is down",
		"dial tcp: lookup cp3 on 192.0.2.53:53: no such host":       "no such host",
		"dial tcp: lookup cp3 on 192.0.2.53:53: server misbehaving": "the host name cannot be resolved",
	} {
		raw := status.Errorf(codes.Unavailable, "connection error: desc = %q", "transport: Error while dialing: "+cause)

		err := etcdclient.Explain(endpoint, raw)
		if reasonOf(err, endpoint) != want || fail.Hint(err).IsZero() {
			t.Errorf("%s: got %v (hint: %s), want %s and a hint", cause, err, fail.Hint(err), want)
		}
	}
}

var yesterday, tomorrow = time.Now().Add(-24 * time.Hour), time.Now().Add(24 * time.Hour)

func date(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func expired(c *x509.Certificate) { c.NotAfter = yesterday }

func notYetValid(c *x509.Certificate) { c.NotBefore = tomorrow }

func forElsewhere(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(192, 0, 2, 1)} }

func forName(c *x509.Certificate) { c.IPAddresses, c.DNSNames = nil, []string{"etcd.example"} }

func http(endpoint string) string { return strings.Replace(endpoint, "https:", "http:", 1) }

func https(endpoint string) string { return strings.Replace(endpoint, "http:", "https:", 1) }

func localhost(endpoint string) string { return strings.Replace(endpoint, "127.0.0.1", "localhost", 1) }

// answering sends a text on each connection, and waits until the client closes it.
func answering(t *testing.T, text string) (addr string) {
	return listen(t, func(c net.Conn) {
		_, _ = io.WriteString(c, text)
		_, _ = io.Copy(io.Discard, c)
	})
}

// ask requests the status, as every command does first.
func ask(t *testing.T, config etcdclient.Config, endpoint string) error {
	t.Helper()
	timeout := 20 * time.Second
	if config.CommandTimeout > 0 {
		timeout = config.CommandTimeout
	}
	config.DialTimeout = timeout

	client, err := config.Dial(endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	if !slices.Equal(client.Endpoints(), []string{endpoint}) {
		t.Errorf("the client has the endpoints %q, want %q alone", client.Endpoints(), endpoint)
	}

	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	return config.Diagnose(t.Context(), endpoint, err)
}

// reasonOf returns the message without the endpoint, with which it must begin.
func reasonOf(err error, endpoint string) string {
	if err == nil {
		return ""
	}
	reason, ok := strings.CutPrefix(err.Error(), endpoint+": ")
	if !ok {
		return "no endpoint in: " + err.Error()
	}
	return reason
}

func TestARefusalNamesTheLoopbackAddressOfAName(t *testing.T) {
	err := etcdclient.Explain("https://m1.example.com:2379", errors.New("dial tcp 127.0.1.1:2379: connect: connection refused"))

	if !strings.Contains(err.Error(), "127.0.1.1") || !strings.Contains(fail.Hint(err).Text, "/etc/hosts") {
		t.Errorf("got %v, with the hint %q", err, fail.Hint(err))
	}
	if !etcdclient.Down(err) {
		t.Errorf("%v does not count as down", err)
	}
}
