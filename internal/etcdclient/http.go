package etcdclient

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// maxBodySize limits the size of an HTTP response body in bytes. It is enough for a member with thousands of metrics.
const maxBodySize = 16 << 20

// Get requests an HTTP path, such as /metrics, from the member at an endpoint. The size of the response body is limited.
// The caller must close the body.
func (c Config) Get(ctx context.Context, endpoint, path string) (*http.Response, error) {
	// The TLS handshake needs its own timeout, because it continues after the request's context has ended.
	return c.get(ctx, endpoint, path, new(net.Dialer), &http.Transport{TLSHandshakeTimeout: time.Second})
}

// GetInPhases is like [Config.Get], but limits each phase: connecting, the TLS handshake, and the wait for the response. The error
// then shows which phase has timed out.
func (c Config) GetInPhases(ctx context.Context, endpoint, path string, limit time.Duration) (*http.Response, error) {
	return c.get(ctx, endpoint, path, &net.Dialer{Timeout: limit}, &http.Transport{TLSHandshakeTimeout: limit, ResponseHeaderTimeout: limit})
}

func (c Config) get(ctx context.Context, endpoint, path string, dialer *net.Dialer, transport *http.Transport) (*http.Response, error) {
	tlsConfig, err := c.TLS()
	if err != nil {
		return nil, err
	}

	e, err := ParseEndpoint(c.URL(endpoint))
	if err != nil {
		return nil, err
	}

	transport.TLSClientConfig = tlsConfig
	transport.DisableKeepAlives = true
	transport.DialContext = dialer.DialContext
	if socket := e; socket.IsSocket() {
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", socket.Address)
		}

		// As for etcd's client, the name of the socket stands for the host.
		e = Endpoint{Scheme: "http", Address: filepath.Base(socket.Address)}
		if tlsConfig != nil || socket.RequiresTLS() {
			e.Scheme = "https"
		}
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.String()+path, nil)
	if err != nil {
		return nil, err
	}

	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}

	resp.Body = http.MaxBytesReader(nil, resp.Body, maxBodySize)
	return resp, nil
}

// StartTime returns when the etcd process at an endpoint started, according to that host's clock. It returns false if the
// start time cannot be read from the metrics.
func (c Config) StartTime(ctx context.Context, endpoint string) (_ time.Time, ok bool) {
	resp, err := c.Get(ctx, endpoint, "/metrics")
	if err != nil {
		return time.Time{}, false
	}
	defer resp.Body.Close()

	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if seconds, _ := strconv.ParseFloat(value, 64); name == "process_start_time_seconds" && seconds > 0 {
			return time.UnixMilli(int64(seconds * 1000)), true
		}
	}
	return time.Time{}, false
}
