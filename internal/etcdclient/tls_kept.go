package etcdclient

import (
	"crypto/tls"
	"crypto/x509"
)

// keptCertificates is what the files of a [Config] have held.
type keptCertificates struct {
	files [3]string
	cas   *x509.CertPool
	pair  *tls.Certificate // nil without a client certificate
}

// KeepCertificates reads the files of c into memory, for a command that may delete them. Later connections do not see a renewed
// certificate. If a file cannot be read, it returns c as it is, and the first connection reports the error.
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

// usesKept reports whether c has its files in memory. A copy that names other files reads those.
func (c Config) usesKept() bool { return c.kept != nil && c.kept.files == c.files() }

func (k *keptCertificates) applyTo(config *tls.Config) {
	config.RootCAs = k.cas
	if k.pair != nil {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return k.pair, nil }
	}
}
