package host

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

func TestCertificatesOfANewMemberAreChecked(t *testing.T) {
	ca, other := pkitest.New(t), pkitest.New(t)
	peer := httptest.NewUnstartedServer(http.NotFoundHandler())
	peer.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair(t, "m1")}, ClientCAs: ca.Pool, ClientAuth: tls.RequireAndVerifyClientCert}
	peer.StartTLS()
	defer peer.Close()

	forHost := func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(192, 0, 2, 2)} }
	cert, key := ca.Issue(t, "m2", forHost)
	foreignCert, foreignKey := other.Issue(t, "m2", forHost)
	copiedCert, copiedKey := ca.Issue(t, "m3")

	check := func(cert, key, ca string) error {
		return CheckNewMember(t.Context(), &etcdflags.Setup{Flags: []string{
			"--initial-advertise-peer-urls=https://192.0.2.2:2380",
			"--peer-cert-file=" + cert, "--peer-key-file=" + key, "--peer-trusted-ca-file=" + ca,
		}}, peer.URL)
	}

	expect.NoError(t, check(cert, key, ca.File))
	expect.Contains(t, check(cert+".gone", key, ca.File), "no such file")
	expect.Contains(t, check(cert, key, ca.File+".gone"), "is missing")
	expect.Contains(t, check(cert, copiedKey, ca.File), "does not match")
	expect.Contains(t, check(copiedCert, copiedKey, ca.File), "was issued for another host")
	expect.Contains(t, check(foreignCert, foreignKey, other.File), "is not the CA used by the member")
	expect.Contains(t, check(foreignCert, foreignKey, ca.File), "rejects the certificate "+foreignCert)
}
