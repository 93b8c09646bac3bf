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
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	certificateBlock = "CERTIFICATE"
	// pendingSuffix is for a key that has no certificate yet.
	pendingSuffix = ".new"
	// backdating allows for the clocks of other hosts.
	backdating = 5 * time.Minute
)

// Certificate describes a certificate for a new member.
type Certificate struct {
	CertFile, KeyFile string
	URLs              []string // at which it serves
	ServesClients     bool
	IsOptional        bool // etcd runs without it

	Like, CAs []byte // the chain of the model, and the CAs that it trusts, in PEM
	CAFile    string // of the model
	// OperatorCAFile is the CA of the user's own connection.
	OperatorCAFile string
	// A new certificate has the subject, the names and the addresses of Like. Own takes the place of those among Others.
	Own, Others []string
	KeepsName   bool // the members demand a certain common name

	PublicKey []byte // from [MakeKey], in DER
	Issued    []byte // from [Sign], in PEM
}

func poolOf(data []byte) *x509.CertPool {
	if len(data) == 0 {
		return nil // etcd then uses the CAs of the system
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

// checkHere returns why the files on this host would not work.
func (c Certificate) checkHere() error {
	pair, err := textfile.KeyPair(c.CertFile, c.KeyFile)
	if err != nil {
		return err
	}
	if fault, _ := host.CertificateFault(pair.Leaf, c.URLs); fault != "" {
		return errors.New("it " + fault)
	}
	chain, _ := publicPart(c.CertFile) // it was just read
	for _, usage := range append(textfile.Certificates(c.Like)[0].ExtKeyUsage, x509.ExtKeyUsageAny) {
		if err := verify(chain, c.CAs, usage); err != nil {
			return err
		}
	}
	return nil
}

// makeKey returns the public key. The key is of the model's kind, because --cipher-suites may allow no other.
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

// keysOfCA returns the files of this host that have the name of a CA's key, as kubeadm or cfssl write it. It looks beside these
// certificates, those of the host's own connection, and the files that they link to.
func keysOfCA(caFiles ...string) (keys []string) {
	own, _ := host.OwnConnection()
	for _, name := range append(caFiles, filepath.Join(host.CertificatesDir(), "etcd/ca.crt"), own.CACert) {
		if !filepath.IsAbs(name) {
			continue
		}
		target, _ := filepath.EvalSymlinks(name) // a host may have only the key
		for _, cert := range []string{name, cmp.Or(target, name)} {
			keys = slices.Concat(keys, host.KeysOfCA(cert), host.KeysOfCA(filepath.Join(filepath.Dir(cert), "ca")))
		}
	}
	return keys
}

// issuer returns the CA that has signed the model's certificate, if this host has its key.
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
		slices.SortStableFunc(cas, func(a, b *x509.Certificate) int { return b.NotAfter.Compare(a.NotAfter) }) // a CA may be renewed, too
		for _, ca := range cas {
			if bytes.Equal(ca.RawSubjectPublicKeyInfo, public) && textfile.Certificates(c.Like)[0].CheckSignatureFrom(ca) == nil {
				return ca, key
			}
		}
	}
	return nil, nil
}

func (*Local) canSign(_ context.Context, c Certificate) (bool, error) {
	ca, _ := c.issuer()
	return ca != nil, nil
}

// sign returns the chain for [Certificate.PublicKey]. It lasts as long as that of the model, but not longer than the CA.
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

func (c Certificate) isOfOther(name string) bool {
	label, _, _ := strings.Cut(name, ".")
	return slices.Contains(c.Others, name) || slices.Contains(c.Others, label)
}

// sharedNames returns the names and addresses in the model's certificate that are not those of a member, as that of a load balancer.
func (c Certificate) sharedNames() []string {
	like := textfile.Certificates(c.Like)[0]
	names := like.DNSNames
	for _, ip := range like.IPAddresses {
		names = append(names, ip.String())
	}
	return slices.DeleteFunc(names, func(name string) bool { return c.isOfOther(name) || etcdclient.IsLoopback(name) })
}

// lackedNames returns the shared names that the sound certificate of this host does not have, if it serves clients.
func (c Certificate) lackedNames() []string {
	chain, _ := publicPart(c.CertFile) // it was just read
	own := textfile.Certificates(chain)[0]
	return slices.DeleteFunc(c.sharedNames(), func(name string) bool { return !c.ServesClients || own.VerifyHostname(name) == nil })
}

func (c Certificate) template(now time.Time) *x509.Certificate {
	like := textfile.Certificates(c.Like)[0]
	t := &x509.Certificate{
		Subject: like.Subject, KeyUsage: like.KeyUsage &^ (x509.KeyUsageCertSign | x509.KeyUsageCRLSign), ExtKeyUsage: like.ExtKeyUsage,
		NotBefore: now.Add(-backdating), NotAfter: now.Add(like.NotAfter.Sub(like.NotBefore)), BasicConstraintsValid: true,
	}
	if c.isOfOther(t.Subject.CommonName) && !c.KeepsName {
		t.Subject.CommonName = c.Own[0]
	}
	if len(like.DNSNames)+len(like.IPAddresses) == 0 { // of a client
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

// install puts an issued certificate and its key in place, and renames the files that were there.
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
