package etcdclient

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// maxPage is more than a member with thousands of metrics sends, in bytes.
const maxPage = 16 << 20

// Get requests a path, such as /metrics, from the member at an endpoint. The caller closes the body, whose size is limited.
func (c Config) Get(ctx context.Context, endpoint, path string) (*http.Response, error) {
	security, err := c.TLS()
	if err != nil {
		return nil, err
	}
	switch {
	case strings.Contains(endpoint, "://"):
	case security != nil:
		endpoint = "https://" + endpoint
	default:
		endpoint = "http://" + endpoint
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(endpoint, "/")+path, nil)
	if err != nil {
		return nil, err
	}
	// A handshake outlives the context of its request.
	transport := &http.Transport{TLSClientConfig: security, DisableKeepAlives: true, TLSHandshakeTimeout: time.Second}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxPage)
	return resp, nil
}

// StartTime returns when the process at an endpoint was started, by its own clock. ok is false if its metrics do not say.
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
