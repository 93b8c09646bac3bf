package etcdclient

import (
	"crypto/tls"
	"crypto/x509"
)

// keptCertificates is an in-memory copy of the certificate and key files of a [Config].
type keptCertificates struct {
	files [3]string
	cas   *x509.CertPool
	pair  *tls.Certificate // nil without a client certificate
}

// KeepCertificates returns a Config that holds its certificate files in memory, for commands that may delete those files.
// Later connections do not see renewed certificates. If a file cannot be read, the Config is returned unchanged, and the
// first connection reports the error.
func KeepCertificates(c Config) Config {
	config, err := c.TLS()
	if err != nil || config == nil {
		return c
	}

	kept := &keptCertificates{files: c.files(), cas: config.RootCAs}
	if c.Cert != "" {
		kept.pair, err = c.keyPair()
		if err != nil {
			return c
		}
	}

	c.kept = kept
	return c
}

func (c Config) files() [3]string { return [3]string{c.CACert, c.Cert, c.Key} }

// usesKept reports whether the Config uses in-memory certificates. It returns false if the file paths were changed after
// [KeepCertificates].
func (c Config) usesKept() bool { return c.kept != nil && c.kept.files == c.files() }

func (k *keptCertificates) applyTo(config *tls.Config) {
	config.RootCAs = k.cas
	if k.pair != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return k.pair, nil }
	}
}
