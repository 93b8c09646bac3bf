// Package etcdclient connects to etcd with the options of etcdctl, and explains why a
// connection fails. Its messages name no flags, because the options may also come from a file.
package etcdclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/fail"
)

// Config has the options of a connection.
type Config struct {
	Endpoints          []string
	CACert, Cert, Key  string // files
	ServerName         string // that the servers' certificates must have; default: the host of the endpoint
	InsecureSkipVerify bool
	InsecureTransport  bool
	User, Password     string
	Token              string // of a login at another member; replaces the password

	DialTimeout      time.Duration // of a login; default: that of etcdctl, 2 s
	CommandTimeout   time.Duration // of one short request, not of a stream
	KeepAliveTime    time.Duration
	KeepAliveTimeout time.Duration

	MaxReply int // bytes of one reply; default: 4 MiB, enough for every reply but large ranges

	// kept replaces the files CACert, Cert and Key. See [KeepCertificates].
	kept *keptCertificates
}

const (
	defaultDialTimeout = 2 * time.Second
	defaultMaxReply    = 4 << 20
)

// maxRetries limits the client's own retries, so that the caller hears of a dead
// endpoint in well under a second.
const maxRetries = 2

// A snapshot is one long stream of 32 KiB messages. The window lets the member
// send on while a write waits for the disk, and the buffer takes several
// messages at a time from the connection.
const (
	streamWindow = 4 << 20
	readBuffer   = 256 << 10
)

// Dial returns a client for exactly one endpoint, so that a request about a
// member reaches that member. It sends nothing, except for a login if there is
// a password. The options override those that every client has. The caller closes the client.
func (c Config) Dial(endpoint string, options ...grpc.DialOption) (*clientv3.Client, error) {
	cfg, err := c.load(endpoint)
	if err != nil {
		return nil, err
	}
	cfg.Logger = zap.NewNop() // errors are returned
	cfg.MaxUnaryRetries = maxRetries
	cfg.MaxCallRecvMsgSize = cmp.Or(c.MaxReply, defaultMaxReply)
	cfg.DialOptions = append(cfg.DialOptions,
		grpc.WithChainUnaryInterceptor(loginAtOnce, withHeader),
		grpc.WithInitialWindowSize(streamWindow), grpc.WithInitialConnWindowSize(streamWindow),
		grpc.WithReadBufferSize(readBuffer))
	if proxy := proxyFor(endpoint); proxy != nil {
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			return dialWithFallback(ctx, proxy, address)
		}
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithContextDialer(dial))
	}
	cfg.DialOptions = append(cfg.DialOptions, options...)
	client, err := clientv3.New(*cfg)
	if err != nil {
		return nil, c.Diagnose(context.Background(), endpoint, err) // it has its own timeout
	}
	return client, nil
}

// Check returns a [fail.ErrUsage] if a file is missing or invalid. It does not connect.
func (c Config) Check() error {
	_, err := c.load(c.Endpoints[0])
	return err
}

func (c Config) load(endpoint string) (*clientv3.Config, error) {
	if err := c.missing(); err != nil {
		return nil, err
	}
	if (c.Cert == "") != (c.Key == "") {
		return nil, fail.Usagef("a client certificate and its key must be set together")
	}
	security, err := c.TLS()
	if err != nil {
		return nil, err
	}
	cfg := &clientv3.Config{
		Endpoints:            []string{endpoint},
		DialTimeout:          cmp.Or(c.DialTimeout, defaultDialTimeout),
		DialKeepAliveTime:    c.KeepAliveTime,
		DialKeepAliveTimeout: c.KeepAliveTimeout,
		TLS:                  security,
		Token:                c.Token,
	}
	if c.Token == "" {
		cfg.Username, cfg.Password = c.User, c.Password
	}
	return cfg, nil
}

// missing returns an error that names every missing file, so that all can be fixed at once.
func (c Config) missing() error {
	if c.usesKept() {
		return nil
	}

	var err error
	for _, f := range []struct{ what, name string }{{"CA", c.CACert}, {"client certificate", c.Cert}, {"key of the client certificate", c.Key}} {
		if f.name == "" {
			continue
		}
		switch _, one := os.Stat(f.name); {
		case one == nil:
		case err == nil:
			err = fmt.Errorf("read %s: %w", f.what, one)
		default: // in the same line
			err = fmt.Errorf("%w; read %s: %w", err, f.what, one)
		}
	}
	return fail.As(fail.ErrUsage, err)
}

// Login logs in at an endpoint, and returns a token that is valid at every member that has applied the login. It returns ""
// if the cluster has no authentication.
func (c Config) Login(ctx context.Context, endpoint string) (token string, err error) {
	anonymous := c
	anonymous.User, anonymous.Password = "", ""
	client, err := anonymous.Dial(endpoint)
	if err != nil {
		return "", err
	}
	defer func() { _ = client.Close() }()
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.DialTimeout, defaultDialTimeout))
	defer cancel()
	r, err := client.Authenticate(ctx, c.User, c.Password)
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return "", nil
	}
	if err != nil {
		return "", Explain(endpoint, err)
	}
	return r.Token, nil
}

// kubeadmEndpoint is where kubeadm's static pod serves clients on its host.
const kubeadmEndpoint = "https://127.0.0.1:2379"

// KubeadmCertificates returns the client certificates of etcd that kubeadm or its guide put
// below a PKI directory (/etc/kubernetes/pki), in the order in which [Kubeadm] looks for them.
// The healthcheck client has all permissions that a backup needs. The last one is on a
// control-plane node with an external etcd.
func KubeadmCertificates(pki string) []string {
	return []string{
		filepath.Join(pki, "etcd", "healthcheck-client.crt"), filepath.Join(pki, "etcd", "server.crt"),
		filepath.Join(pki, "apiserver-etcd-client.crt"),
	}
}

// Kubeadm returns how to reach the local member of a control-plane node that
// kubeadm has set up, given its PKI directory; ok is false on other hosts.
func Kubeadm(pki string) (c Config, ok bool) {
	c = Config{
		Endpoints: []string{kubeadmEndpoint},
		CACert:    filepath.Join(pki, "etcd", "ca.crt"),
	}
	for _, cert := range KubeadmCertificates(pki) {
		c.Cert, c.Key = cert, strings.TrimSuffix(cert, ".crt")+".key"
		if readable(c.CACert) && readable(c.Cert) && readable(c.Key) {
			return c, true
		}
	}
	return Config{}, false
}

func readable(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	_ = f.Close()
	return true
}
