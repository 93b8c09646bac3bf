// Package anonymous asks servers as a client without credentials. It sends nothing secret, so it connects to every
// server and verifies none: which certificate a server shows is a part of the answer.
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

// Dial connects to a TLS server, and returns its certificate. It does so even if the server refuses the client, and
// the error says why. name selects the certificate; "" is the host of the address.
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

// Refused reports whether an error is a TLS alert: the server has ended the connection on purpose.
func Refused(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "remote error" // crypto/tls has no exported type for it
}

const (
	maxBody   = 64 << 10 // more than the list of checks of an apiserver
	maxAnswer = 2 * maxBody
)

// Get sends a request on a connection, closes it, and returns the status and the body of the answer.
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
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), nil) // it reads headers of any size
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxBody))
	return response.StatusCode, string(data), err
}

// ErrSilent means that an apiserver serves, but does not tell anonymous clients whether it is ready.
var ErrSilent = errors.New("the apiserver does not report its readiness to anonymous clients")

// Ready asks an apiserver on a connection whether it is ready, and closes the connection. The error says why it is
// not, or is [ErrSilent].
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

// FailedChecks returns the names of the checks that failed, from the answer of an apiserver to /readyz.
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
