package etcdclient

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// maxMetrics is more than a member with thousands of metrics sends, in bytes.
const maxMetrics = 16 << 20

// StartTime returns when the process at an endpoint was started, by its own clock. ok is false if its metrics do not say.
func (c Config) StartTime(ctx context.Context, endpoint string) (_ time.Time, ok bool) {
	security, err := c.TLS()
	if err != nil {
		return time.Time{}, false
	}
	switch {
	case strings.Contains(endpoint, "://"):
	case security != nil:
		endpoint = "https://" + endpoint
	default:
		endpoint = "http://" + endpoint
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(endpoint, "/")+"/metrics", nil)
	if err != nil {
		return time.Time{}, false
	}
	resp, err := (&http.Transport{TLSClientConfig: security, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return time.Time{}, false
	}
	defer resp.Body.Close()
	for lines := bufio.NewScanner(io.LimitReader(resp.Body, maxMetrics)); lines.Scan(); {
		if value, found := strings.CutPrefix(lines.Text(), "process_start_time_seconds "); found {
			seconds, err := strconv.ParseFloat(value, 64)
			return time.Unix(int64(seconds), 0), err == nil && seconds > 0
		}
	}
	return time.Time{}, false
}
