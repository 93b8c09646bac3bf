package apiserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/listen"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// DefaultListen is the default address for health checks and metrics. Loopback is sufficient for kubelet's probes.
const DefaultListen = "127.0.0.1:8383"

// Listen opens the listener for [Follower.Serve]. A host:port address serves HTTPS with the apiserver's serving
// certificate. A unix:///path address creates a socket that only its owner can use.
func (f *Follower) Listen(address string) (net.Listener, error) {
	if _, err := f.certificates(); errors.Is(err, errNoCertificate) && !strings.HasPrefix(address, listen.UnixScheme) {
		return nil, fail.WithHint(err, "listen at %s/run/etcdha-follow.sock instead", listen.UnixScheme)
	}
	return listen.Open(address, f.certificates)
}

// errNoCertificate means that the apiserver's flags name no serving certificate. Retrying does not help.
var errNoCertificate = errors.New("cannot serve HTTPS: the apiserver has no --tls-cert-file and --tls-private-key-file")

// certificates reads the serving certificate of the apiserver.
func (f *Follower) certificates() (*tls.Config, error) {
	file, err := etcdservers.Read(f.FS, f.File)
	if err != nil {
		return nil, err
	}

	var pair [2][]byte
	for i, flag := range []string{"--tls-cert-file", "--tls-private-key-file"} {
		name, ok := file.Value(flag)
		if !ok {
			return nil, errNoCertificate
		}
		pair[i], err = textfile.ReadFS(f.FS, strings.TrimPrefix(file.HostPath(name), "/"))
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", flag, err)
		}
	}

	cert, err := tls.X509KeyPair(pair[0], pair[1])
	return &tls.Config{Certificates: []tls.Certificate{cert}}, err
}

// Serve serves health checks and metrics on l until ctx is done, and then returns nil. It closes l.
func (f *Follower) Serve(ctx context.Context, l net.Listener) error {
	return listen.Serve(ctx, l, f.Handler(), f.Log)
}
