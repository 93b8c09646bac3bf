package etcdclient

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// serveTCP returns the address of a server that handles one connection.
func serveTCP(t *testing.T, handle func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		if conn, err := l.Accept(); err == nil {
			defer conn.Close()
			handle(conn)
		}
	}()
	return l.Addr().String()
}

func TestAProxyDoesNotHideAMember(t *testing.T) {
	const refusal = "HTTP/1.1 403 Forbidden\r\n\r\n<html>"
	for name, c := range map[string]struct {
		reply       string
		isReachable bool
		want        string
	}{
		"only the proxy connects": {"HTTP/1.1 200 OK\r\n\r\ntunnel", false, "tunnel"},
		"the proxy refuses":       {refusal, true, "direct"},
		"the proxy hangs":         {"", true, "direct"},
		"nothing connects":        {refusal, false, "refuses with HTTP status 403"},
	} {
		t.Run(name, func(t *testing.T) {
			member := "127.0.0.1:0"
			if c.isReachable {
				member = serveTCP(t, func(conn net.Conn) { _, _ = io.WriteString(conn, "direct") })
			}
			proxy := serveTCP(t, func(conn net.Conn) {
				request, err := http.ReadRequest(bufio.NewReader(conn))
				if err == nil && request.Host == member && request.Header.Get("Proxy-Authorization") == "Basic bWU6cHc=" {
					_, _ = io.WriteString(conn, c.reply)
					_, _ = io.Copy(io.Discard, conn)
				}
			})
			got := make([]byte, len(c.want))
			conn, err := dialWithFallback(t.Context(), &url.URL{Host: proxy, User: url.UserPassword("me", "pw")}, member)
			if err == nil {
				defer conn.Close()
				_, err = io.ReadFull(conn, got)
			}
			if err != nil {
				got = []byte(err.Error())
			}
			if !strings.HasSuffix(string(got), c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
