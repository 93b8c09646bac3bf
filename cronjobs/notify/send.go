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

	// maxResponseBytes is the number of response bytes that are read and discarded, so that the connection can be reused.
	maxResponseBytes = 64 << 10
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
			MaxResponseHeaderBytes: maxResponseBytes,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// temporaryError is a failure after which the request should be tried again.
type temporaryError struct {
	message string
	after   time.Duration // delay from the webhook's Retry-After header, or 0
}

func (e *temporaryError) Error() string { return e.message }

// try sends an event once.
func (h *hook) try(ctx context.Context, e Event) error {
	h.mu.Lock()
	c := h.config
	h.mu.Unlock()

	if h.o.Hint != nil {
		e.Hint = h.o.Hint(e)
	}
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

	resp, err := n.client.Do(r)
	if err != nil {
		return &temporaryError{message: describeError(ctx, err)}
	}
	defer resp.Body.Close()

	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, maxResponseBytes)) // only the status matters
	return checkResponse(resp, n.o.Now())
}

// checkResponse returns nil if the response status means success. For a temporary failure, it returns a *temporaryError.
func checkResponse(resp *http.Response, now time.Time) error {
	message := "it answered " + strconv.Itoa(resp.StatusCode)
	switch code := resp.StatusCode; {
	case code >= 200 && code < 300:
		return nil
	case code >= 300 && code < 400:
		return errors.New(message + " (redirects are not followed)")
	case code == http.StatusRequestTimeout, code == http.StatusTooManyRequests, code >= 500:
		return &temporaryError{message: message, after: retryAfter(resp.Header.Get("Retry-After"), now)}
	}
	return errors.New(message)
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

// describeError describes a failed request without quoting err. Errors from net/http can contain the secret URL, its host
// name or its address.
func describeError(ctx context.Context, err error) string {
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
