package provision_test

import (
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// reissued returns the certificates of a host, each with its successor.
func reissued(m *machine, h provision.Holders) []*provision.Renewable {
	m.t.Helper()
	all := do(m, provision.FindRenewable, h)
	for _, c := range all {
		c.Issued = do(m, provision.Reissue, c.Certificate)
	}
	return all
}

func identityOf(c *x509.Certificate) string {
	return fmt.Sprint(c.Subject, c.DNSNames, c.IPAddresses, c.ExtKeyUsage, hex.EncodeToString(c.RawSubjectPublicKeyInfo))
}

func TestRenewalKeepsKeyAndSubject(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		ca := certifyM1(t)
		write(t, host.UnitFile, unitOf(flagsOf("m1", ownAddress)))
		for _, signer := range []*pkitest.CA{ca, newCA(t, "/etc/other")} { // the service also backs up another cluster
			cert, key := signer.Issue(t, "backup", forClient, forMonth)
			m.Service.Clients = append(m.Service.Clients, etcdclient.Config{CACert: signer.File, Cert: cert, Key: key})
		}
		key := read(t, pki+"/peer.key")
		write(t, pki+"/peer.crt", key+read(t, pki+"/peer.crt")+read(t, ca.File))

		all := reissued(m, provision.Holders{IsMember: true})
		var found []string
		before := make(map[string]string)
		for _, c := range all {
			stem := strings.TrimSuffix(c.CertFile, ".crt")
			found, before[stem] = append(found, fmt.Sprint(c.CertFile, " ", c.OfMember, c.URLs)), identityOf(leafOf(t, stem))
		}
		expect.Equal(t, "certificates", found, []string{
			pki + "/server.crt true [" + clientURL + "]", pki + "/peer.crt true [" + peerURL + "]",
			pki + "/healthcheck-client.crt false []", pki + "/backup.crt false []",
		})

		do(m, provision.Renew, all)
		for stem, identity := range before {
			c := leafOf(t, stem)
			expect.Equal(t, stem, identityOf(c), identity)
			expect.Equal(t, "validity of "+stem, time.Until(c.NotAfter).Round(day), 365*day)
			_, err := c.Verify(x509.VerifyOptions{Roots: ca.Pool, KeyUsages: c.ExtKeyUsage})
			expect.NoError(t, err)
		}
		expect.Contains(t, read(t, pki+"/peer.crt"), key, read(t, ca.File))
		expectMode(t, pki+"/peer.crt", 0o600)
	})
}

func TestRenewalWithARestartIsProvedAtEtcd(t *testing.T) {
	onNewHost(t, func(t *testing.T, m *machine) {
		m1 := m.startEtcd()
		c := m1.change(nil)
		c.Certificates = reissued(m, provision.Holders{IsMember: true})
		do(m, provision.ApplyChange, c)
		m1.await()
		expect.Equal(t, "validity", time.Until(leafOf(t, pki+"/server").NotAfter).Round(day), 365*day)

		unused := *c.Certificates[0]
		unused.CertFile, _ = m1.ca.Issue(t, "unused", forM1)
		wrong := c
		wrong.Certificates = []*provision.Renewable{&unused}
		refusal(m, provision.ConfirmChange, wrong, clientURL+" does not show the new "+unused.CertFile)

		do(m, provision.ConfirmChange, c)
		expect.Equal(t, "is open", do(m, provision.PlanChange, c).IsOpen, false)
	})
}
