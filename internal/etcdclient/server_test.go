package etcdclient_test

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// handshakes completes a TLS handshake on each connection and sends nothing else. protocols are offered by
// ALPN.
func handshakes(t *testing.T, cert, key string, protocols ...string) (addr string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: protocols}
	return listen(t, func(c net.Conn) { _ = tls.Server(c, config).Handshake() })
}

// inTheFuture verifies the client of each connection with a clock that is a century ahead.
func inTheFuture(t *testing.T, cert, key string, clients *pkitest.CA) (addr string) {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2"},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients.Pool,
		Time: func() time.Time { return time.Now().AddDate(100, 0, 0) },
	}
	return listen(t, func(c net.Conn) { _ = tls.Server(c, config).Handshake() })
}

// silent accepts connections and sends nothing.
func silent(t *testing.T) (addr string) {
	return listen(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
}

// refusing returns an address on which nothing listens.
func refusing(t *testing.T) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// listen serves each connection and closes it.
func listen(t *testing.T, serve func(net.Conn)) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				serve(c)
			}()
		}
	}()

	return l.Addr().String()
}
