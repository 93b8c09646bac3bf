package provision

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/util/keyutil"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	certificateBlock = "CERTIFICATE"

	// pendingSuffix marks a file that is not in place yet, such as a key that waits for its certificate.
	pendingSuffix = ".new"

	// backdating is how long before its creation a certificate becomes valid. It allows for clock skew between hosts.
	backdating = 5 * time.Minute
)

// Certificate describes a certificate for a new member.
type Certificate struct {
	CertFile, KeyFile string
	URLs              []string // the URLs at which etcd presents the certificate
	ServesClients     bool
	IsOptional        bool // the new host can do without this certificate
	IsOfClient        bool // etcd itself does not read the files

	// Like is the certificate chain of the existing member whose setup is copied. CAs are the CAs that the existing member trusts.
	// Both are in PEM.
	Like, CAs []byte

	// CAFile is the path of the CA certificate on the host of the existing member whose setup is copied.
	CAFile string

	// OperatorCAFile is the CA file with which the user connects to etcd.
	OperatorCAFile string

	// Own lists the names and addresses of the new member. Others lists the names and addresses of the existing members. The new
	// certificate copies the subject, names and addresses of [Certificate.Like]. In the copy, the new member's names replace those
	// of the existing members.
	Own, Others []string

	// KeepsName means that the common name must not change, because the members accept only this name.
	KeepsName bool

	PublicKey []byte // from [MakeKey], in DER
	Issued    []byte // from [Sign], in PEM
}

func poolOf(data []byte) *x509.CertPool {
	if len(data) == 0 {
		return nil // with a nil pool, the system CAs are used, as in etcd
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(data)
	return pool
}

func verify(chain, cas []byte, usage x509.ExtKeyUsage) error {
	o := x509.VerifyOptions{Roots: poolOf(cas), Intermediates: poolOf(chain), KeyUsages: []x509.ExtKeyUsage{usage}}
	_, err := textfile.Certificates(chain)[0].Verify(o)
	return err
}

// checkInstalled returns an error if the certificate and key on this host would not work for the new member.
func (c Certificate) checkInstalled() error {
	pair, err := textfile.KeyPair(c.CertFile, c.KeyFile)
	if err != nil {
		return err
	}
	if fault, _ := host.CertificateFault(pair.Leaf, c.URLs); fault != "" {
		return errors.New("it " + fault)
	}

	chain, _ := publicPart(c.CertFile) // the file was just read successfully
	for _, usage := range append(textfile.Certificates(c.Like)[0].ExtKeyUsage, x509.ExtKeyUsageAny) {
		if err := verify(chain, c.CAs, usage); err != nil {
			return err
		}
	}
	return nil
}

// makeKey generates a private key on this host and returns the public key. It uses the same key type as the existing member's
// certificate, because --cipher-suites may allow only that type.
func (*Local) makeKey(_ context.Context, c Certificate) (_ []byte, err error) {
	var key crypto.Signer
	if like, isRSA := textfile.Certificates(c.Like)[0].PublicKey.(*rsa.PublicKey); isRSA {
		key, err = rsa.GenerateKey(rand.Reader, max(like.N.BitLen(), 2048))
	} else {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		return nil, err
	}

	private, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err == nil {
		err = writeFile(c.KeyFile+pendingSuffix, private, 0o600)
	}
	if err != nil {
		return nil, err
	}

	return x509.MarshalPKIXPublicKey(key.Public())
}

// keysOfCA returns the files beside [placesOfCA] that have the names that kubeadm or cfssl gives to a CA key.
func keysOfCA(caFiles ...string) (keys []string) {
	for _, cert := range placesOfCA(caFiles...) {
		keys = slices.Concat(keys, host.KeysOfCA(cert), host.KeysOfCA(filepath.Join(filepath.Dir(cert), "ca")))
	}
	return keys
}

// placesOfCA returns the CA certificates beside which a key may be: the given caFiles, kubeadm's etcd CA, and the CA with which this
// host connects to etcd. If a certificate is a symbolic link, the result also has the link's target.
func placesOfCA(caFiles ...string) (places []string) {
	own, _ := host.OwnConnection()
	for _, name := range append(caFiles, filepath.Join(host.CertificatesDir(), "etcd/ca.crt"), own.CACert) {
		if !filepath.IsAbs(name) {
			continue
		}

		// Ignore the error if the certificate is missing. The CA's key may still be in the certificate's directory.
		target, _ := filepath.EvalSymlinks(name)
		places = append(places, name, cmp.Or(target, name))
	}
	return places
}

// issuer returns the certificate and key of the CA that signed [Certificate.Like]. It returns nil if this host lacks the key.
func (c Certificate) issuer() (*x509.Certificate, crypto.Signer) {
	for _, name := range keysOfCA(c.CAFile, c.OperatorCAFile) {
		data, _ := textfile.Read(name)
		parsed, _ := keyutil.ParsePrivateKeyPEM(textfile.Decode(data))
		key, isKey := parsed.(crypto.Signer)
		if !isKey {
			continue
		}

		public, _ := x509.MarshalPKIXPublicKey(key.Public())
		cas := textfile.Certificates(slices.Concat(c.Like, c.CAs))
		// A renewed CA has several certificates. Prefer the certificate that expires last.
		slices.SortStableFunc(cas, func(a, b *x509.Certificate) int { return b.NotAfter.Compare(a.NotAfter) })
		for _, ca := range cas {
			if bytes.Equal(ca.RawSubjectPublicKeyInfo, public) && textfile.Certificates(c.Like)[0].CheckSignatureFrom(ca) == nil {
				return ca, key
			}
		}
	}
	return nil, nil
}

// sign issues a certificate for [Certificate.PublicKey] and returns its chain. The certificate has the same lifetime as
// [Certificate.Like], but expires no later than the CA.
func (l *Local) sign(_ context.Context, c Certificate) ([]byte, error) {
	public, err := x509.ParsePKIXPublicKey(c.PublicKey)
	if err != nil {
		return nil, err
	}
	return c.issue(c.template(l.Control.Now()), public)
}

func (c Certificate) issue(template *x509.Certificate, public any) ([]byte, error) {
	ca, key := c.issuer()
	if ca == nil {
		return nil, errors.New("the key of the CA is gone")
	}

	if template.NotAfter.After(ca.NotAfter) {
		template.NotAfter = ca.NotAfter
	}

	der, err := x509.CreateCertificate(rand.Reader, template, ca, public, key)
	_, intermediates := pem.Decode(c.Like)
	return append(pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: der}), intermediates...), err
}

func (c Certificate) belongsToOtherMember(name string) bool {
	label, _, _ := strings.Cut(name, ".")
	return slices.Contains(c.Others, name) || slices.Contains(c.Others, label)
}

// sharedNames returns the names and addresses in [Certificate.Like] that belong to no member, such as a load balancer's name.
func (c Certificate) sharedNames() []string {
	like := textfile.Certificates(c.Like)[0]
	names := like.DNSNames
	for _, ip := range like.IPAddresses {
		names = append(names, ip.String())
	}
	return slices.DeleteFunc(names, func(name string) bool { return c.belongsToOtherMember(name) || ipaddress.IsLoopback(name) })
}

// missingNames returns the shared names, such as a load balancer's name, that the installed certificate lacks. The
// result is empty unless the certificate serves clients. The certificate must have passed checkInstalled.
func (c Certificate) missingNames() []string {
	chain, _ := publicPart(c.CertFile) // the file was just read successfully
	own := textfile.Certificates(chain)[0]
	return slices.DeleteFunc(c.sharedNames(), func(name string) bool { return !c.ServesClients || own.VerifyHostname(name) == nil })
}

func (c Certificate) template(now time.Time) *x509.Certificate {
	like := textfile.Certificates(c.Like)[0]
	t := &x509.Certificate{
		Subject: like.Subject, KeyUsage: like.KeyUsage &^ (x509.KeyUsageCertSign | x509.KeyUsageCRLSign), ExtKeyUsage: like.ExtKeyUsage,
		NotBefore: now.Add(-backdating), NotAfter: now.Add(like.NotAfter.Sub(like.NotBefore)), BasicConstraintsValid: true,
	}
	if c.belongsToOtherMember(t.Subject.CommonName) && !c.KeepsName {
		t.Subject.CommonName = c.Own[0]
	}

	if len(like.DNSNames)+len(like.IPAddresses) == 0 { // a client certificate has no names
		return t
	}

	names := slices.Concat(c.sharedNames(), c.Own, etcdclient.Hosts(c.URLs...))
	names = append(names, "localhost", "127.0.0.1", "::1")
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if ip := net.ParseIP(name); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, name)
		}
	}
	return t
}

// install writes the issued certificate and its key. Existing files are first renamed by appending the given suffix.
func (c Certificate) install(suffix string) error {
	key, err := textfile.Read(c.KeyFile + pendingSuffix)
	if err != nil {
		return err
	}

	if err := setAside(suffix, c.CertFile, c.KeyFile); err != nil {
		return err
	}

	if c.CertFile == c.KeyFile {
		key = append(key, c.Issued...)
	}
	if err := writeFile(c.CertFile, c.Issued, 0o644); err != nil {
		return err
	}
	if err := writeFile(c.KeyFile, key, 0o600); err != nil {
		return err
	}

	return os.Remove(c.KeyFile + pendingSuffix)
}
