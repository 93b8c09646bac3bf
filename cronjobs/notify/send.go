package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/net/http2"

	"github.com/etcdha/etcdha/cronjobs/config"
)

const (
	// tryTimeout limits one attempt, from connecting to the end of the response.
	tryTimeout = 10 * time.Second

	// maxAnswer is the number of response bytes that are read and discarded, so that the connection can be reused.
	maxAnswer = 64 << 10
)

// newClient returns an HTTP client that does not follow redirects. A redirect could send an event and its headers to
// another host. Most redirects also turn the request into a GET without the event.
//
// Connecting has its own timeout, because net/http keeps connecting after a request is canceled.
func newClient(timeout time.Duration) *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            (&net.Dialer{Timeout: timeout}).DialContext,
			TLSHandshakeTimeout:    timeout,
			ForceAttemptHTTP2:      true,
			TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
			IdleConnTimeout:        time.Minute,
			MaxResponseHeaderBytes: maxAnswer,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// retry is a temporary error, so the request should be tried again.
type retry struct {
	what  string
	after time.Duration // delay from the webhook's Retry-After header, or 0
}

func (r *retry) Error() string { return r.what }

// try sends an event once.
func (h *hook) try(ctx context.Context, e Event) error {
	h.mu.Lock()
	c := h.config
	h.mu.Unlock()

	body, err := e.body(c.Template)
	if err != nil {
		return fmt.Errorf("encode the event: %w", err)
	}
	return h.send(ctx, http.MethodPost, c.URL, c.Headers, body)
}

// send makes one HTTP request. The body is JSON or nil. The returned error never contains the URL.
func (n *Notifier) send(ctx context.Context, method string, url config.Secret, headers map[string]config.Secret, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()

	r, err := http.NewRequestWithContext(ctx, method, url.Reveal(), bytes.NewReader(body))
	if err != nil {
		return errors.New("its URL is invalid") // err contains the URL
	}

	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	r.Header.Set("User-Agent", "etcdha")
	for name, value := range headers {
		r.Header.Set(name, value.Reveal())
	}

	answer, err := n.client.Do(r)
	if err != nil {
		return &retry{what: explain(ctx, err)}
	}
	defer answer.Body.Close()

	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, maxAnswer)) // only the status matters
	return judge(answer, n.o.Now())
}

// judge returns nil if the response status means success. For a temporary failure, it returns a *retry.
func judge(answer *http.Response, now time.Time) error {
	what := "it answered " + strconv.Itoa(answer.StatusCode)
	switch code := answer.StatusCode; {
	case code >= 200 && code < 300:
		return nil
	case code >= 300 && code < 400:
		return errors.New(what + " (redirects are not followed)")
	case code == http.StatusRequestTimeout, code == http.StatusTooManyRequests, code >= 500:
		return &retry{what: what, after: retryAfter(answer.Header.Get("Retry-After"), now)}
	}
	return errors.New(what)
}

// retryAfter parses a Retry-After header, which holds either a number of seconds or a date (RFC 9110, 10.2.3).
func retryAfter(value string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}

// explain describes a failed request without quoting err. Errors from net/http can contain the secret URL, its host
// name or its address.
func explain(ctx context.Context, err error) string {
	switch ctx.Err() {
	case context.DeadlineExceeded:
		return fmt.Sprintf("no answer within %s", tryTimeout)
	case context.Canceled:
		return "this instance stopped before the server answered"
	}

	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return "the server's host name cannot be resolved"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "the server's certificate is not trusted"
	}
	if code, ok := errors.AsType[syscall.Errno](err); ok {
		return "the server cannot be reached: " + code.Error()
	}

	_, isReset := errors.AsType[http2.StreamError](err)
	if isReset || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "the connection was closed without a response"
	}
	return "the server cannot be reached"
}
