package bucket

import (
	"context"
	"net"
	"time"
)

// watchedDialer returns a dial function whose connections fail if they make no progress for the given timeout. All
// connections share one rate limit, which may be nil.
func watchedDialer(dialer *net.Dialer, timeout time.Duration, shared *limit) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return shared.apply(watch(conn, timeout)), nil
	}
}

func watch(conn net.Conn, timeout time.Duration) *watchedConn {
	return &watchedConn{
		Conn: conn, timeout: timeout,
		stallTimer: time.AfterFunc(timeout, func() { _ = conn.SetDeadline(longAgo) }),
	}
}

// longAgo is a deadline in the past: it interrupts blocked calls with a timeout error.
var longAgo = time.Unix(1, 0)

// watchedConn is a connection that fails if it makes no progress for the duration of the timeout.
//
// Both directions share one timer, because the HTTP transport has a read pending even while it sends a long request.
// Idle connections also have a read pending, so they are closed after the timeout, and the next request dials again.
type watchedConn struct {
	net.Conn
	timeout    time.Duration
	stallTimer *time.Timer
}

func (w *watchedConn) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if n > 0 {
		w.stallTimer.Reset(w.timeout)
	}
	return n, err
}

// Write writes to the connection and resets the stall timer. It also resets the timer before writing, so that a request
// on a previously idle connection gets the full timeout.
func (w *watchedConn) Write(p []byte) (int, error) {
	w.stallTimer.Reset(w.timeout)
	n, err := w.Conn.Write(p)
	if n > 0 {
		w.stallTimer.Reset(w.timeout)
	}
	return n, err
}

func (w *watchedConn) Close() error {
	w.stallTimer.Stop()
	return w.Conn.Close()
}
