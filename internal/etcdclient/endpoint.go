package etcdclient

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"path/filepath"
	"strings"
)

// The errors of [ParseEndpoint] do not quote the endpoint, because it may contain a secret.
var (
	ErrEndpointPassword = errors.New("a URL must not contain a password")
	errEndpointForm     = errors.New("not the client URL of a member")
	errEndpointBrackets = errors.New("not a valid URL: use brackets only around an IPv6 address")
)

// EndpointHint shows the forms of an endpoint.
const EndpointHint = "write https://HOST:PORT, as in https://10.0.0.11:2379, or unix:///PATH"

// An Endpoint says where a member serves its clients.
type Endpoint struct {
	Scheme  string // http, https, unix or unixs; "" if the TLS settings decide between http and https
	Address string // HOST:PORT, or the path of a Unix socket
}

// ParseEndpoint parses an endpoint as etcd's client does. It decides which endpoints are valid, in flags and in files.
func ParseEndpoint(endpoint string) (Endpoint, error) {
	if scheme, path, _ := strings.Cut(endpoint, ":"); scheme == "unix" || scheme == "unixs" {
		return parseSocket(scheme, strings.TrimPrefix(path, "//"))
	}
	if strings.Contains(endpoint, "@") {
		return Endpoint{}, ErrEndpointPassword
	}
	if !strings.Contains(endpoint, "://") {
		return Endpoint{Address: endpoint}, nil
	}

	u, err := url.Parse(endpoint)
	if err != nil && strings.Contains(endpoint, "[") { // old guides have https://[127.0.0.1]:2379
		return Endpoint{}, errEndpointBrackets
	}
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return Endpoint{}, errEndpointForm
	}
	return Endpoint{Scheme: u.Scheme, Address: u.Host}, nil
}

func parseSocket(scheme, path string) (Endpoint, error) {
	switch {
	case path == "":
		return Endpoint{}, errEndpointForm
	case strings.Contains(path, "@") && !filepath.IsAbs(path):
		return Endpoint{}, ErrEndpointPassword
	}
	return Endpoint{Scheme: scheme, Address: path}, nil
}

// IsSocket reports whether the endpoint is a Unix socket.
func (e Endpoint) IsSocket() bool { return e.Scheme == "unix" || e.Scheme == "unixs" }

// RequiresTLS reports whether the scheme rules out a connection without TLS.
func (e Endpoint) RequiresTLS() bool { return e.Scheme == "https" || e.Scheme == "unixs" }

// IsComplete reports whether the endpoint means the same to every process: it has a scheme, and either a host and a port or an
// absolute path.
func (e Endpoint) IsComplete() bool {
	if e.IsSocket() {
		return filepath.IsAbs(e.Address)
	}

	host, port, _ := net.SplitHostPort(e.Address)
	return e.Scheme != "" && host != "" && port != ""
}

// String returns the URL of an endpoint that has a scheme.
func (e Endpoint) String() string {
	if e.IsSocket() {
		return e.Scheme + "://" + e.Address
	}
	return (&url.URL{Scheme: e.Scheme, Host: e.Address}).String()
}

// URL returns the complete URL of an endpoint, for another process. If the endpoint has no scheme, the TLS settings decide
// between http and https. An invalid endpoint is returned unchanged.
func (c Config) URL(endpoint string) string {
	e, err := ParseEndpoint(endpoint)
	if err != nil {
		return endpoint
	}

	if e.IsSocket() {
		absolute, _ := filepath.Abs(e.Address) // fails only without a working directory
		e.Address = cmp.Or(absolute, e.Address)
		return e.String()
	}

	switch {
	case e.Scheme != "":
	case c.usesTLS():
		e.Scheme = "https"
	default:
		e.Scheme = "http"
	}
	return e.String()
}

// IsSocket reports whether an endpoint is a Unix socket.
func IsSocket(endpoint string) bool {
	e, _ := ParseEndpoint(endpoint)
	return e.IsSocket()
}

// DialAddress connects to the port or the Unix socket of an endpoint, without TLS.
func DialAddress(ctx context.Context, endpoint string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, networkOf(endpoint), hostOf(endpoint))
}

// hostOf returns the host and port of an endpoint, or the path of its socket.
func hostOf(endpoint string) string {
	e, _ := ParseEndpoint(endpoint)
	return cmp.Or(e.Address, endpoint)
}

// networkOf returns the network of an endpoint, for [net.Dial].
func networkOf(endpoint string) string {
	if IsSocket(endpoint) {
		return "unix"
	}
	return "tcp"
}
