// Package anonymous queries servers without credentials. It sends no secrets, so it does not verify server certificates.
// Callers receive the server's certificate as part of the result.
package anonymous

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
)

// Dial connects to a TLS server and returns the server's certificate. If the server rejects the client, Dial returns both
// the certificate and an error. The name argument is the TLS server name (SNI), and defaults to the host in the address.
func Dial(ctx context.Context, address, name string) (net.Conn, *x509.Certificate, error) {
	var cert *x509.Certificate
	dialer := tls.Dialer{Config: &tls.Config{
		InsecureSkipVerify: true,
		ServerName:         name,
		VerifyConnection: func(state tls.ConnectionState) error { // also called if the server refuses the client
			cert = state.PeerCertificates[0]
			return nil
		},
	}}

	conn, err := dialer.DialContext(ctx, "tcp", address)
	return conn, cert, err
}

// Refused reports whether an error is a TLS alert, which means that the server ended the connection on purpose.
func Refused(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "remote error" // crypto/tls does not export a type for alerts
}

const (
	maxBody   = 64 << 10 // bytes; enough for an apiserver's list of readiness checks
	maxAnswer = 2 * maxBody
)

// Get sends a GET request on a connection and returns the status and body of the response. It closes the connection.
func Get(ctx context.Context, conn net.Conn, path string) (status int, body string, err error) {
	defer conn.Close()

	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return 0, "", err
		}
	}

	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", path, conn.RemoteAddr()); err != nil {
		return 0, "", err
	}

	// ReadResponse does not limit the size of headers, so the reader must be limited.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), nil)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()

	data, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	return response.StatusCode, string(data), err
}

// ErrSilent means that an apiserver is running, but does not report its readiness to anonymous clients.
var ErrSilent = errors.New("the apiserver does not report its readiness to anonymous clients")

// Ready requests /readyz from an apiserver and closes the connection. It returns nil if the apiserver is ready,
// [ErrSilent] if the apiserver does not report its readiness, and otherwise the reason why the apiserver is not ready.
func Ready(ctx context.Context, conn net.Conn) error {
	status, body, err := Get(ctx, conn, "/readyz")
	failed := FailedChecks(body)
	switch {
	case err != nil:
		return fmt.Errorf("GET /readyz: %w", err)
	case status == http.StatusOK:
		return nil
	case status < http.StatusInternalServerError:
		return ErrSilent
	case len(failed) > 0:
		return fmt.Errorf("not ready: %s failed", strings.Join(failed, ", "))
	}
	return fmt.Errorf("not ready: status %d", status)
}

// FailedChecks returns the names of the failed checks in an apiserver's response to /readyz.
func FailedChecks(body string) []string {
	var failed []string
	for line := range strings.Lines(body) {
		if check, ok := strings.CutPrefix(line, "[-]"); ok {
			name, _, _ := strings.Cut(strings.TrimSpace(check), " ")
			failed = append(failed, name)
		}
	}
	return failed
}
