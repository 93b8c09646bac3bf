package etcdclient

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// Like etcdctl, a client reaches members through the proxy in HTTPS_PROXY. That variable is often meant for the Internet
// only, so the client connects directly if the proxy fails. gRPC's own dialer has no such fallback, so this file provides
// one.

// proxyHeadStart is how long the client waits for the proxy before it also tries a direct connection. It is half of the
// default dial timeout, which leaves the other half for the direct connection.
const proxyHeadStart = defaultDialTimeout / 2

// maxProxyReply limits the size in bytes of the header in a proxy's reply.
const maxProxyReply = 64 << 10

var errProxyNoAnswer = errors.New("does not answer")

// proxyFor returns the proxy that gRPC would use for an endpoint, or nil.
func proxyFor(endpoint string) *url.URL {
	if IsSocket(endpoint) {
		return nil
	}
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: hostOf(endpoint)}}) // fails only for http
	return proxy
}

// An attempt is the result of a connection attempt.
type attempt struct {
	conn net.Conn
	err  error
}

// dialWithFallback connects through a proxy. If the proxy fails or is slow, it also connects directly, and the first connection wins.
func dialWithFallback(ctx context.Context, proxy *url.URL, address string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Dial directly as soon as the proxy's head start is over.
	headStart, endHeadStart := context.WithTimeout(ctx, proxyHeadStart)
	defer endHeadStart()
	directly := make(chan attempt, 1)
	context.AfterFunc(headStart, func() {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			cancel()
		}
		directly <- attempt{conn, err}
	})

	// If the proxy succeeds, cancel or close the direct connection.
	tunnel, err := dialTunnel(ctx, proxy, address)
	if err == nil {
		cancel()
		if direct := <-directly; direct.err == nil {
			_ = direct.conn.Close()
		}
		return tunnel, nil
	}

	// The proxy failed or lost the race, so use the direct connection.
	endHeadStart()
	direct := <-directly
	if direct.err != nil {
		return nil, fmt.Errorf("%w; the proxy %s %w", direct.err, proxy.Host, err)
	}
	return direct.conn, nil
}

// dialTunnel opens a tunnel through a proxy with HTTP CONNECT (RFC 9110, section 9.3.6). Its errors omit the underlying
// network error, because [Explain] would blame that error on the member.
func dialTunnel(ctx context.Context, proxy *url.URL, address string) (net.Conn, error) {
	host := proxy.Host
	if proxy.Port() == "" {
		host = net.JoinHostPort(proxy.Hostname(), "443") // the default of gRPC
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", host)
	if err != nil {
		return nil, errProxyNoAnswer
	}

	// If the context ends, a deadline in the past interrupts the request.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	rest, err := requestTunnel(conn, proxy.User, address)
	if !stop() {
		err = errProxyNoAnswer
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return tunnelConn{conn, io.MultiReader(rest, conn)}, nil
}

// requestTunnel sends the CONNECT request and reads the proxy's reply. It returns any bytes from the member that were read
// together with that reply.
func requestTunnel(conn net.Conn, user *url.Userinfo, address string) (io.Reader, error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: address}, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return nil, errProxyNoAnswer
	}

	buffer := bufio.NewReader(io.LimitReader(conn, maxProxyReply))
	reply, err := http.ReadResponse(buffer, request)
	if err != nil {
		return nil, errProxyNoAnswer
	}
	if reply.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("refuses with HTTP status %d", reply.StatusCode)
	}
	return io.LimitReader(buffer, int64(buffer.Buffered())), nil
}

// proxyFailure matches the part of a [dialWithFallback] error that describes the proxy. A pattern is needed, because gRPC
// passes on only the text of a dialer's error.
var proxyFailure = regexp.MustCompile(`; the proxy \S+ (does not answer|refuses with HTTP status \d+)`)

// withProxyFailure adds a hint to an endpoint error. If the proxy failed too, the message and the hint mention the proxy,
// because the proxy may be the only route to a healthy member.
func withProxyFailure(e *endpointError, hint advice.Hint) error {
	if failure := proxyFailure.FindString(e.err.Error()); failure != "" {
		e.reason += failure
		hint = advice.Hintf("if this host reaches etcd only through that proxy, check HTTPS_PROXY first\n%s", hint)
	}
	return fail.WithHint(e, "%s", hint)
}

type tunnelConn struct {
	net.Conn
	reader io.Reader
}

func (c tunnelConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
