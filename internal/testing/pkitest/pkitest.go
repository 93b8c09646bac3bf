// Package pkitest makes certificates for tests.
package pkitest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// A CA signs certificates.
type CA struct {
	Dir  string         // has the files of the CA and of all its certificates
	File string         // the certificate of the CA
	Pool *x509.CertPool // the same certificate

	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// New returns a new CA. Its files are removed when the test ends.
func New(t testing.TB) *CA {
	t.Helper()
	a := &CA{Dir: t.TempDir(), Pool: x509.NewCertPool(), cert: template("test CA"), key: newKey(t)}
	a.File = filepath.Join(a.Dir, "ca.crt")
	a.cert.IsCA, a.cert.BasicConstraintsValid, a.cert.KeyUsage = true, true, x509.KeyUsageCertSign
	der := a.sign(t, a.cert, a.key)
	writePEM(t, a.File, "CERTIFICATE", der)
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	a.Pool.AddCert(cert)
	return a
}

// Issue makes the files NAME.crt and NAME.key: a certificate for both clients and servers. It is valid for 127.0.0.1,
// unless a callback changes the template.
func (a *CA) Issue(t testing.TB, name string, changes ...func(*x509.Certificate)) (cert, key string) {
	t.Helper()
	c, k := template(name), newKey(t)
	c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	c.KeyUsage = x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	for _, change := range changes {
		change(c)
	}
	cert, key = filepath.Join(a.Dir, name+".crt"), filepath.Join(a.Dir, name+".key")
	writePEM(t, cert, "CERTIFICATE", a.sign(t, c, k))
	writeKey(t, key, k)
	return cert, key
}

// WriteKey writes the private key of the CA, for a test in which etcdha signs.
func (a *CA) WriteKey(t testing.TB, file string) {
	t.Helper()
	writeKey(t, file, a.key)
}

// Pair is like Issue, for use in this process.
func (a *CA) Pair(t testing.TB, name string, changes ...func(*x509.Certificate)) tls.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(a.Issue(t, name, changes...))
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func (a *CA) sign(t testing.TB, c *x509.Certificate, k *ecdsa.PrivateKey) []byte {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, k.Public(), a.key)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// template is valid at the time of every test: the clock of synctest begins in the year 2000.
func template(name string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes([]byte(rand.Text()[:16])), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Date(1999, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC),
	}
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func writeKey(t testing.TB, file string, k *ecdsa.PrivateKey) {
	t.Helper()
	private, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	writePEM(t, file, "PRIVATE KEY", private)
}

func writePEM(t testing.TB, file, kind string, der []byte) {
	t.Helper()
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
}
