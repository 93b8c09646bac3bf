package config

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/etcdha/etcdha/internal/fail"
	socket "github.com/etcdha/etcdha/internal/listen"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// Server configures the HTTP server for the status page, metrics and health checks. The server uses either TLS or a
// Unix socket. If no certificate is configured, TLS uses a self-signed certificate.
type Server struct {
	Listen            string // HOST:PORT, unix:///PATH, or "" to disable the server
	CertFile, KeyFile string

	// TokenFile holds the token that clients must send. A non-loopback address requires TokenFile or ClientCAFile.
	TokenFile string

	ClientCAFile string
	Line         int
}

func (s *Server) shape() *shape {
	return &shape{"server", []key{
		text("listen", &s.Listen, asWritten),
		file("certFile", &s.CertFile),
		file("keyFile", &s.KeyFile),
		text("tokenFile", &s.TokenFile, func(r *reader, v value) string {
			r.secretFile(v)
			return r.inDir(v.text)
		}),
		file("clientCAFile", &s.ClientCAFile),
	}}
}

func (r *reader) checkServer(s *Server) {
	r.checkKeyPair(&s.CertFile, &s.KeyFile)

	listen := r.valueOf(&s.Listen)
	if !listen.checkable() {
		return
	}

	if path, ok := strings.CutPrefix(listen.text, socket.UnixScheme); ok {
		r.checkSocket(s, listen, path)
	} else {
		r.checkAddress(s, listen)
	}
}

func (r *reader) checkSocket(s *Server, listen value, path string) {
	if !filepath.IsAbs(path) {
		r.reject(listen, "the socket path must be absolute", "write three slashes, as in unix:///run/etcdha/daemon.sock")
	} else if err := socket.CheckPath(path); err != nil {
		r.reject(listen, "the socket path is too long", fail.Hint(err).Text)
	}

	for _, file := range []*string{&s.CertFile, &s.KeyFile, &s.ClientCAFile} {
		if v := r.valueOf(file); v.given() {
			r.reject(v, "a Unix socket does not use TLS", "remove this setting; only the daemon's user can connect to the socket")
		}
	}
}

func (r *reader) checkAddress(s *Server, listen value) {
	host, port, err := s.HostPort()
	switch {
	case err != nil:
		r.reject(listen, "invalid address", "write HOST:PORT, as in 127.0.0.1:2391, [::1]:2391 or :2391, or unix:///run/etcdha/daemon.sock")
	case port == 0:
		r.reject(listen, "the port must be a number from 1 to 65535", "write for example 127.0.0.1:2391")
	case host != "" && !httpguts.ValidHostHeader(host):
		r.reject(listen, "the host must be an IP address or a hostname", "write for example 127.0.0.1:2391")
	case !ipaddress.IsLoopback(host) && s.TokenFile == "" && s.ClientCAFile == "":
		r.reject(listen, "anyone who can reach this address could read the status page and the metrics",
			"set tokenFile or clientCAFile, or listen on 127.0.0.1")
	}
}

// HostPort splits Listen into host and port. It does not apply to Unix sockets. An invalid port is returned as 0. Any
// error comes from [net.SplitHostPort].
func (s Server) HostPort() (host string, port int, err error) {
	host, text, err := net.SplitHostPort(s.Listen)
	number, bad := strconv.ParseUint(text, 10, 16)
	if err != nil || bad != nil {
		number = 0
	}
	return host, int(number), err
}

// checkKeyPair reports an error if only one of certFile and keyFile is set.
func (r *reader) checkKeyPair(certFile, keyFile *string) {
	switch cert, key := r.valueOf(certFile), r.valueOf(keyFile); {
	case cert.given() && !key.given():
		r.reject(cert, "requires keyFile", "set keyFile too, or remove certFile")
	case key.given() && !cert.given():
		r.reject(key, "requires certFile", "set certFile too, or remove keyFile")
	}
}
