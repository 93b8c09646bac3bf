package bucket

import (
	"context"
	"net"
	"time"
)

// watched returns a dial function whose connections fail after timeout without progress. They share a limit, which may be nil.
func watched(dialer *net.Dialer, timeout time.Duration, shared *limit) func(ctx context.Context, network, addr string) (net.Conn, error) {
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
		stalled: time.AfterFunc(timeout, func() { _ = conn.SetDeadline(longAgo) }),
	}
}

// longAgo is a deadline in the past: it interrupts blocked calls with a timeout error.
var longAgo = time.Unix(1, 0)

// watchedConn has one timer for both directions, because the transport reads all
// the time, even while it sends a long request. The transport also reads from idle
// connections, so that these are closed after the timeout, and the next request
// dials a new one.
type watchedConn struct {
	net.Conn
	timeout time.Duration
	stalled *time.Timer
}

func (w *watchedConn) Read(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	if n > 0 {
		w.stalled.Reset(w.timeout)
	}
	return n, err
}

// Write also resets the timer before it writes, so that the next request on an idle
// connection has the whole timeout.
func (w *watchedConn) Write(p []byte) (int, error) {
	w.stalled.Reset(w.timeout)
	n, err := w.Conn.Write(p)
	if n > 0 {
		w.stalled.Reset(w.timeout)
	}
	return n, err
}

func (w *watchedConn) Close() error {
	w.stalled.Stop()
	return w.Conn.Close()
}
