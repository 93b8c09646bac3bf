// Package etcdclient connects to etcd with the options of etcdctl, asks several endpoints together, and explains why a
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

// Config holds the options for connecting to etcd.
type Config struct {
	Endpoints          []string
	CACert, Cert, Key  string // file paths
	ServerName         string // name to verify in server certificates; default: the host of the endpoint
	InsecureSkipVerify bool
	InsecureTransport  bool
	User, Password     string
	Token              string // token from a login at another member; used instead of the password

	DialTimeout      time.Duration // timeout for a login; default: 2 s, as in etcdctl
	CommandTimeout   time.Duration // timeout for one short request; does not apply to streams
	KeepAliveTime    time.Duration
	KeepAliveTimeout time.Duration

	// MaxReply limits the size of one reply in bytes. The default of 4 MiB is enough for everything except large range requests.
	MaxReply int

	// kept is an in-memory copy of the CACert, Cert and Key files. See [KeepCertificates].
	kept *keptCertificates
}

const (
	defaultDialTimeout = 2 * time.Second
	defaultMaxReply    = 4 << 20
)

// maxRetries limits the etcd client's internal retries, so that a request to a dead endpoint fails in well under a second.
const maxRetries = 2

// These gRPC buffer sizes speed up snapshots, which arrive as one long stream of 32 KiB messages. The window lets the
// member keep sending while etcdha waits for the disk. The read buffer holds several messages at a time.
const (
	streamWindow = 4 << 20
	readBuffer   = 256 << 10
)

// Dial returns a client for exactly one endpoint, so that a request about a member reaches that member. Dial sends no
// request, except for a login if a password is set. The gRPC options override the defaults. The caller must close the
// client.
func (c Config) Dial(endpoint string, options ...grpc.DialOption) (*clientv3.Client, error) {
	return c.DialWithin(context.Background(), endpoint, options...)
}

// DialWithin is like [Config.Dial], but the login ends with ctx, and follows its [silence.Policy]. The client outlives ctx.
func (c Config) DialWithin(ctx context.Context, endpoint string, options ...grpc.DialOption) (*clientv3.Client, error) {
	cfg, err := c.load(endpoint)
	if err != nil {
		return nil, err
	}

	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	cfg.Context = lifetime

	cfg.Logger = zap.NewNop() // the caller reports errors
	cfg.MaxUnaryRetries = maxRetries
	cfg.MaxCallRecvMsgSize = cmp.Or(c.MaxReply, defaultMaxReply)
	cfg.DialOptions = append(cfg.DialOptions,
		grpc.WithChainUnaryInterceptor(shareWait(endpoint, c.CommandTimeout), failLoginFast, withHeader),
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
		return nil, c.Diagnose(ctx, endpoint, cmp.Or(ctx.Err(), err))
	}
	return client, nil
}

// Check returns a [fail.ErrUsage] if a certificate or key file is missing or invalid. It does not connect to etcd.
func (c Config) Check() error {
	_, err := c.load(c.Endpoints[0])
	return err
}

func (c Config) load(endpoint string) (*clientv3.Config, error) {
	if err := c.checkFilesExist(); err != nil {
		return nil, err
	}
	if (c.Cert == "") != (c.Key == "") {
		return nil, fail.Usagef("a client certificate and its key must be set together")
	}

	tlsConfig, err := c.TLS()
	if err != nil {
		return nil, err
	}

	cfg := &clientv3.Config{
		Endpoints:            []string{endpoint},
		DialTimeout:          cmp.Or(c.DialTimeout, defaultDialTimeout),
		DialKeepAliveTime:    c.KeepAliveTime,
		DialKeepAliveTimeout: c.KeepAliveTimeout,
		TLS:                  tlsConfig,
		Token:                c.Token,
	}
	if c.Token == "" {
		cfg.Username = c.User
		cfg.Password = c.Password
	}
	return cfg, nil
}

// checkFilesExist returns an error that names every missing file, so that all can be fixed at once.
func (c Config) checkFilesExist() error {
	if c.usesKept() {
		return nil
	}

	var err error
	for _, f := range []struct{ what, name string }{
		{"CA", c.CACert},
		{"client certificate", c.Cert},
		{"key of the client certificate", c.Key},
	} {
		if f.name == "" {
			continue
		}
		_, statErr := os.Stat(f.name)
		if statErr == nil {
			continue
		}

		if err == nil {
			err = fmt.Errorf("read %s: %w", f.what, statErr)
		} else { // keep all errors on one line
			err = fmt.Errorf("%w; read %s: %w", err, f.what, statErr)
		}
	}
	return fail.As(fail.ErrUsage, err)
}

// Login authenticates at an endpoint and returns a token. The token is valid at every member that has applied the login
// from the raft log. Login returns "" if authentication is disabled.
func (c Config) Login(ctx context.Context, endpoint string) (token string, err error) {
	anonymous := c
	anonymous.User = ""
	anonymous.Password = ""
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

// kubeadmEndpoint is the local client URL of the etcd static pod that kubeadm creates.
const kubeadmEndpoint = "https://127.0.0.1:2379"

// KubeadmCertificates returns the usual paths of etcd client certificates in kubeadm's PKI directory
// (/etc/kubernetes/pki), in the order in which [Kubeadm] tries them. The healthcheck certificate has all permissions that
// a backup needs. The apiserver's certificate is the fallback for a control-plane node with an external etcd.
func KubeadmCertificates(pki string) []string {
	return []string{
		filepath.Join(pki, "etcd", "healthcheck-client.crt"), filepath.Join(pki, "etcd", "server.crt"),
		filepath.Join(pki, "apiserver-etcd-client.crt"),
	}
}

// KubeadmDefaults returns the connection options for the stacked etcd of a kubeadm control-plane node. It reads no file.
func KubeadmDefaults(pki string) Config { return kubeadmConfig(pki, KubeadmCertificates(pki)[0]) }

func kubeadmConfig(pki, cert string) Config {
	return Config{
		Endpoints: []string{kubeadmEndpoint},
		CACert:    filepath.Join(pki, "etcd", "ca.crt"),
		Cert:      cert,
		Key:       strings.TrimSuffix(cert, ".crt") + ".key",
	}
}

// Kubeadm returns the connection options for the local member of a kubeadm control-plane node. It returns false if the PKI
// directory has no readable set of etcd certificates.
func Kubeadm(pki string) (c Config, ok bool) {
	for _, cert := range KubeadmCertificates(pki) {
		c = kubeadmConfig(pki, cert)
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
