package observe

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/restore/recovery"
)

func TestTheFaultOfACertificateIsNamed(t *testing.T) {
	ca := pkitest.New(t)
	year := func(n int) time.Time { return time.Date(n, time.January, 1, 0, 0, 0, 0, time.UTC) }
	for name, c := range map[string]struct {
		url         string
		from, until int
		fault       string
	}{
		"valid":    {"https://cp1.invalid:2380", 2000, 2200, ""},
		"loopback": {"https://localhost:2380", 2000, 2200, ""},
		"plain":    {"http://cp2.invalid:2380", 2000, 2200, ""},
		"copied":   {"https://cp2.invalid:2380", 2000, 2200, "was issued for another host"},
		"expired":  {"https://cp1.invalid:2380", 2000, 2001, "expired on 2001-01-01T00:00:00Z"},
		"early":    {"https://cp1.invalid:2380", 2199, 2200, "is not valid before 2199-01-01T00:00:00Z, but the current time is"},
	} {
		t.Run(name, func(t *testing.T) {
			cert, _ := ca.Issue(t, name, func(cert *x509.Certificate) {
				cert.DNSNames, cert.NotBefore, cert.NotAfter = []string{"cp1.invalid"}, year(c.from), year(c.until)
			})
			var got recovery.Certificate
			for _, invalid := range invalidCertificates(unitWith(t, "--peer-cert-file="+cert), &recovery.Etcd{PeerURLs: []string{c.url}}) {
				if invalid.File == cert { // this machine may have certificates of its own
					got = invalid
				}
			}
			expect.Equal(t, "valid", got.Fault == "", c.fault == "")
			expect.Equal(t, "expired", got.Expired, name == "expired")
			expect.Contains(t, got.Fault, c.fault)
		})
	}
}
