package etcdclient

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// TLS returns the TLS configuration, or nil if the connection does not use TLS. Each new connection reads the client
// certificate again, as in etcdctl, so a renewed certificate takes effect. An error is a [fail.ErrUsage] that names the
// file.
func (c Config) TLS() (*tls.Config, error) {
	if !c.usesTLS() {
		return nil, nil
	}

	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName, InsecureSkipVerify: c.InsecureSkipVerify}
	if c.usesKept() {
		c.kept.applyTo(config)
		return config, nil
	}

	if c.CACert != "" {
		cas, err := CertificatesIn(c.CACert)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		for _, ca := range cas {
			config.RootCAs.AddCert(ca)
		}
	}

	if c.Cert != "" {
		if _, err := c.keyPair(); err != nil {
			return nil, err
		}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.keyPair() }
	}
	return config, nil
}

// usesTLS reports whether a connection uses TLS if the scheme of its endpoint leaves that open.
func (c Config) usesTLS() bool {
	hasSettings := c.CACert != "" || c.Cert != "" || c.ServerName != ""
	return hasSettings || c.InsecureSkipVerify || !c.InsecureTransport
}

// keyPair reads the client certificate and its key.
func (c Config) keyPair() (*tls.Certificate, error) {
	cert, err := textfile.PEM(c.Cert, textfile.Certificate)
	if err != nil {
		return nil, err
	}
	key, err := textfile.PEM(c.Key, textfile.PrivateKey)
	if err != nil {
		return nil, err
	}

	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("cannot use the client certificate %s with the private key %s: %w",
			c.Cert, c.Key, err))
	}
	return &pair, nil
}

// CertificatesIn reads all certificates of a file.
func CertificatesIn(name string) ([]*x509.Certificate, error) {
	data, err := textfile.PEM(name, textfile.Certificate)
	if err != nil {
		return nil, err
	}

	all, err := textfile.ParseCertificates(data)
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("%s: %w", name, err))
	}
	return all, nil
}
