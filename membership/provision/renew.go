package provision

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

// Renewable is an installed certificate that can be renewed. [Certificate.Like] holds its current chain.
// [Certificate.URLs] lists the URLs at which etcd presents it, if any.
type Renewable struct {
	Certificate
	Expires               time.Time
	OfMember, OfApiserver bool
}

// Holders selects the programs whose certificates [FindRenewable] returns.
type Holders struct {
	IsMember          bool   // the etcd of the host belongs to the cluster
	CAs               []byte // the CAs that the members trust, in PEM
	Cert, Key, CAFile string // the files with which the user connects to etcd, if they are on this host
}

// findRenewable returns the certificates of this host's member and etcd clients. It omits client certificates from
// other CAs, because a host can have clients of several clusters.
func (l *Local) findRenewable(_ context.Context, h Holders) (all []*Renewable, _ error) {
	add := func(cert, key, ca string, isClient bool) *Renewable {
		c := &Renewable{Certificate: Certificate{CertFile: cert, KeyFile: key, CAFile: ca}}
		c.Like, _ = publicPart(cert) // most of the certificates are optional
		chain := textfile.Certificates(c.Like)
		if own, _ := publicPart(ca); !isClient {
			h.CAs = append(h.CAs, own...)
		}

		if i := slices.IndexFunc(all, func(other *Renewable) bool { return other.CertFile == cert }); i >= 0 {
			return all[i]
		}

		hasSigned := func(ca *x509.Certificate) bool { return chain[len(chain)-1].CheckSignatureFrom(ca) == nil }
		if len(chain) > 0 && (!isClient || slices.ContainsFunc(textfile.Certificates(h.CAs), hasSigned)) {
			c.CAs = h.CAs
			c.Expires = chain[0].NotAfter
			c.OfMember = !isClient
			all = append(all, c)
		}
		return c
	}

	if flags := localEtcd().Flags; h.IsMember {
		s := etcdflags.Map(flags)
		for _, kind := range []struct{ prefix, urlsFlag string }{{"", "advertise-client-urls"}, {"peer-", "initial-advertise-peer-urls"}} {
			ca := cmp.Or(s[kind.prefix+"trusted-ca-file"], s["peer-trusted-ca-file"], h.CAFile)
			c := add(s[kind.prefix+"cert-file"], s[kind.prefix+"key-file"], ca, false)
			c.URLs = append(c.URLs, slices.DeleteFunc(etcdflags.Values(flags, kind.urlsFlag), host.IsNotHTTPS)...)
			add(s[kind.prefix+"client-cert-file"], s[kind.prefix+"client-key-file"], ca, false)
		}
		add(healthcheckFile(flags)+".crt", healthcheckFile(flags)+".key", s["trusted-ca-file"], true)
	}

	if f := host.FindAPIServer(); f != nil {
		ca, cert, key := apiserver.Certificates(f)
		add(cert, key, ca, true).OfApiserver = true
	}

	own, _ := host.OwnConnection()
	for _, c := range append(l.Service.Clients, own, etcdclient.Config{Cert: h.Cert, Key: h.Key, CACert: h.CAFile}) {
		add(c.Cert, c.Key, c.CACert, true)
	}

	return all, nil
}

// minValidity is the minimum lifetime of a renewed certificate. It matches kubeadm's default.
const minValidity = 365 * 24 * time.Hour

// reissue signs a new certificate with the same key, subject and extensions. A new key would briefly break connections,
// because the key file and the certificate file cannot be replaced atomically together.
func (l *Local) reissue(_ context.Context, c Certificate) ([]byte, error) {
	old := textfile.Certificates(c.Like)[0]
	now := l.Control.Now()
	return c.issue(&x509.Certificate{
		RawSubject: old.RawSubject, ExtraExtensions: old.Extensions,
		NotBefore: now.Add(-backdating), NotAfter: now.Add(max(old.NotAfter.Sub(old.NotBefore), minValidity)),
	}, old.PublicKey)
}

// renew installs certificates without a restart. etcd and its clients read them for each new connection.
func (*Local) renew(_ context.Context, all []*Renewable) (None, error) {
	for _, c := range all {
		if err := rewrite(c.CertFile, c.replaceLeaf); err != nil {
			return None{}, err
		}
	}
	return None{}, nil
}

// checkConnections tests the installed certificate by opening new connections. For a member's certificate, it checks that
// etcd presents the certificate at the member's URLs. For a client certificate, it checks that the etcd at endpoint
// accepts the certificate.
func (c *Renewable) checkConnections(ctx context.Context, endpoint string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*membership.AnswerTimeout)
	defer cancel()

	if !c.OfMember {
		err := etcdclient.Config{CACert: c.CAFile, Cert: c.CertFile, Key: c.KeyFile}.Answers(ctx, endpoint)
		if err != nil {
			return fmt.Errorf("connect with %s: %w", c.CertFile, err)
		}
	}

	installed, err := etcdclient.CertificatesIn(c.CertFile)
	if err != nil {
		return err
	}

	for _, url := range slices.DeleteFunc(c.URLs, func(url string) bool { return !host.IsLocal(url) }) {
		conn, shown, err := anonymous.Dial(ctx, strings.TrimPrefix(url, "https://"), "")
		if err == nil {
			_ = conn.Close()
		}
		if !installed[0].Equal(shown) {
			return errors.Join(fmt.Errorf("%s does not show the new %s", url, c.CertFile), err)
		}
	}
	return nil
}
