package etcdclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// probeTimeout is how long Diagnose waits for a server to reject the client certificate.
const probeTimeout = 2 * time.Second

// Diagnose is like [Explain], but connects again to find out why a connection failed or timed out.
//
// A server rejects a client certificate only after the handshake, and gRPC then reports either the TLS alert or just a
// broken pipe. The second connection reads the alert directly.
func (c Config) Diagnose(ctx context.Context, endpoint string, err error) error {
	explained := c.Silence(ctx, endpoint, Explain(endpoint, err))
	if explained == nil || strings.HasPrefix(endpoint, "http://") {
		return explained
	}

	// If the reason is still unclear, ask the server for its TLS alert.
	if fail.Hint(explained).IsZero() || hasReason(explained, closed) {
		if alert := c.alert(ctx, endpoint); alert != nil {
			explained = Explain(endpoint, alert)
		}
	}

	_, outdated := parseValidityProblem(err.Error())
	if outdated || hasReason(explained, refusedAsExpired) {
		if named := c.outOfDate(endpoint, err); named != nil {
			return named
		}
	}

	switch {
	case hasReason(explained, refusedAsExpired):
		return c.clocksDiffer(endpoint, err)
	case c.ServerName != "" && hasReason(explained, notForHost):
		return fail.WithHint(&endpointError{endpoint, "the server's certificate is not valid for " + c.ServerName, err},
			"use a certificate that is valid for the SRV discovery domain, or omit --insecure-discovery=false")
	case hasReason(explained, notAccepted) && !c.certificateForClients():
		return fail.WithHint(&endpointError{endpoint, notForClients, err},
			"the certificate needs the extended key usage clientAuth")
	}
	return explained
}

func hasReason(err error, reason string) bool {
	e, ok := errors.AsType[*endpointError](err)
	return ok && e.reason == reason
}

// certificateForClients reports whether the client certificate allows client authentication.
func (c Config) certificateForClients() bool {
	pair, err := c.keyPair()
	if err != nil {
		return true // an unreadable certificate is a different problem
	}
	return IsForClients(pair.Leaf)
}

// IsForClients reports whether a certificate allows client authentication. A certificate without extended key usages allows
// every use.
func IsForClients(cert *x509.Certificate) bool {
	usages := cert.ExtKeyUsage
	return len(usages)+len(cert.UnknownExtKeyUsage) == 0 ||
		slices.Contains(usages, x509.ExtKeyUsageClientAuth) || slices.Contains(usages, x509.ExtKeyUsageAny)
}

// alert connects to a server and returns the TLS alert with which the server rejects this client, or nil.
func (c Config) alert(ctx context.Context, endpoint string) error {
	config, err := c.TLS()
	if err != nil || config == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	config.NextProtos = []string{"h2"}
	conn, err := (&tls.Dialer{NetDialer: &net.Dialer{}, Config: config}).DialContext(ctx, networkOf(endpoint), hostOf(endpoint))
	if err == nil {
		defer conn.Close()
		if deadline, ok := ctx.Deadline(); ok {
			_ = conn.SetReadDeadline(deadline)
		}
		_, err = conn.Read(make([]byte, 1))
	}

	if err != nil && strings.Contains(err.Error(), "remote error: tls") {
		return err
	}
	return nil
}
