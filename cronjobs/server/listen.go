package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/listen"
)

// Listen opens the configured listener. That is either TLS at HOST:PORT, or a Unix socket that only its owner can use.
//
// Listen returns an error if a token or certificate file is invalid. It also refuses an address other than loopback
// unless authentication is configured.
func Listen(o Options) (net.Listener, error) {
	c := o.Config
	if c.TokenFile != "" {
		if err := checkFiles(parseToken, c.TokenFile); err != nil {
			return nil, err
		}
	}

	source := &tlsSource{files: c, log: o.Log}
	if !strings.HasPrefix(c.Listen, listen.UnixScheme) {
		if c.CertFile == "" {
			source.selfSigned = &selfSigned{listen: c.Listen, now: o.Now, log: o.Log}
		}
		if _, err := source.config(); err != nil {
			return nil, err
		}
	}

	l, err := listen.Open(c.Listen, source.config)
	if err != nil {
		return nil, fmt.Errorf("listen at %s: %w", c.Listen, err)
	}
	if err := checkExposure(c, l.Addr()); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// checkExposure returns an error if other hosts can reach the address and no authentication is configured.
func checkExposure(c config.Server, at net.Addr) error {
	if c.TokenFile != "" || c.ClientCAFile != "" || !needsAuth(c, at) {
		return nil
	}
	return fail.WithHint(fail.Usagef("refusing to listen on %s without authentication: anyone could see the state of the clusters", at),
		"set server.tokenFile or server.clientCAFile, or listen on 127.0.0.1 or %s/PATH", listen.UnixScheme)
}

// tlsSource builds the TLS configuration for each connection.
type tlsSource struct {
	files      config.Server
	log        *slog.Logger
	pair       fileCache[*tls.Certificate]
	pool       fileCache[*x509.CertPool]
	selfSigned *selfSigned
}

// config returns the TLS configuration for one connection. Session resumption is disabled, so that every client
// certificate is checked against the current CA.
func (s *tlsSource) config() (*tls.Config, error) {
	cert, err := s.certificate()
	if err != nil {
		return nil, err
	}

	c := &tls.Config{Certificates: []tls.Certificate{*cert}, SessionTicketsDisabled: true}
	if s.files.ClientCAFile != "" {
		c.ClientCAs, err = s.pool.load(s.log, parsePool, s.files.ClientCAFile)
		if err != nil {
			return nil, err
		}

		// A certificate is optional, because a client may send the token instead, or may request only a health endpoint.
		c.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return c, nil
}

func (s *tlsSource) certificate() (*tls.Certificate, error) {
	if s.selfSigned != nil {
		return s.selfSigned.certificate()
	}
	return s.pair.load(s.log, parsePair, s.files.CertFile, s.files.KeyFile)
}
