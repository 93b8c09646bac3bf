package host

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// Each kind of server certificate meets each kind of peer certificate.
func TestOnlyACertificateThatEtcdAcceptsIsPicked(t *testing.T) {
	clients, peers := pkitest.New(t), pkitest.New(t)
	forServers := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }

	kinds := []struct {
		name   string
		ca     *pkitest.CA
		change func(*x509.Certificate)
		fits   bool
	}{
		{"for both uses", clients, func(*x509.Certificate) {}, true},
		{"without usages", clients, func(c *x509.Certificate) { c.ExtKeyUsage = nil }, true},
		{"expired", clients, func(c *x509.Certificate) { c.NotAfter = c.NotBefore.Add(time.Hour) }, true},
		{"for servers", clients, forServers, false},
		{"of the other CA", peers, func(*x509.Certificate) {}, false},
	}
	for i, server := range kinds {
		for j, peer := range kinds {
			serverCert, serverKey := server.ca.Issue(t, fmt.Sprint("server", i, j), server.change)
			peerCert, peerKey := peer.ca.Issue(t, fmt.Sprint("peer", i, j), peer.change)
			setup := &etcdflags.Setup{Flags: []string{
				"--trusted-ca-file=" + clients.File, "--cert-file=" + serverCert, "--key-file=" + serverKey,
				"--peer-cert-file=" + peerCert, "--peer-key-file=" + peerKey,
			}}

			want := []string{"", ""}
			if server.fits {
				want = []string{serverCert, serverKey}
			} else if peer.fits {
				want = []string{peerCert, peerKey}
			}

			name := "server " + server.name + ", peer " + peer.name
			cert, key, err := ClientCertificate(setup)
			expect.Equal(t, name, []string{cert, key}, want)

			message := fmt.Sprint(err)
			namesBoth := strings.Contains(message, serverCert) && strings.Contains(message, peerCert)
			expect.Equal(t, name+": the error names both files", namesBoth, cert == "")
		}
	}
}
