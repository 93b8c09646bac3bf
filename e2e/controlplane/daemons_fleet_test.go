//go:build linux

package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// fleet is a cluster of etcd on three hosts, a daemon on each of them, and an S3
// server on a fourth one.
type fleet struct {
	*site
	store   *store
	daemons []*daemon
	clients map[*host]*clientv3.Client // by host; each uses only the member there
}

const (
	fleetCluster = "production"
	fleetConfig  = "/etc/kubernetes/etcdha/etcdha.yaml"
)

// newFleet boots the hosts, starts etcd and the store, and writes the configuration. No daemon runs yet.
func newFleet(t *testing.T) *fleet {
	t.Helper()
	f := &fleet{site: &site{t: t}, clients: make(map[*host]*clientv3.Client)}
	network := newNetwork(t)
	for i := range 3 {
		f.etcds = append(f.etcds, newHost(t, fmt.Sprintf("n%d", i+1), fmt.Sprintf("%s.%d", network, 11+i)))
	}

	shelf := newHost(t, "shelf", network+".30")
	for _, h := range append(f.hosts(), shelf) {
		h.certificates(f.etcds[0])
	}

	prefer(t, niceOfDaemons, append(f.hosts(), shelf)...)
	f.store = newStore(shelf)
	f.startEtcds(f.etcds...)
	f.fill()

	for _, h := range f.etcds {
		h.write(path.Dir(fleetConfig)+"/access", f.store.accessKey)
		h.write(path.Dir(fleetConfig)+"/secret", f.store.secretKey)
		h.write(fleetConfig, fmt.Sprintf(fleetYAML, f.store.url(), strings.Join(clientURLs(f.etcds...), ", "), pki))
		f.daemons = append(f.daemons, &daemon{h: h})
	}
	return f
}

// fleetYAML has as frequent jobs as two cores can run beside everything else.
const fleetYAML = `
stores:
  s3: {url: %q, accessKeyFile: access, secretKeyFile: secret}
clusters:
- name: production
  endpoints: [%s]
  local: https://127.0.0.1:2379
  tls:
    caFile: %[3]s/etcd/ca.crt
    certFile: %[3]s/etcd/healthcheck-client.crt
    keyFile: %[3]s/etcd/healthcheck-client.key
  stores: [s3]
  encryption: {recipients: [none]}
  keep: {last: 6}
  jobs:
    snapshot: {schedule: "@every 3s"}
    health: {schedule: "@every 5s"}
    verify-sample: {schedule: "@every 20s"}
    prune: {schedule: "@every 15s"}
`

// slotPeriod is the interval of the snapshots.
const slotPeriod = 3 * time.Second

// fill writes a few megabytes to etcd, so that a backup takes some time.
func (f *fleet) fill() {
	f.t.Helper()
	rnd := rand.NewChaCha8([32]byte{1})
	value := make([]byte, 256<<10)
	for i := range 16 {
		_, _ = rnd.Read(value) // never an error
		wait.Until(f.t, "etcd takes a write", func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, requestLimit)
			defer cancel()
			_, err := f.client(f.etcds[0]).Put(ctx, fmt.Sprintf("/registry/secrets/default/big-%d", i), string(value))
			return err
		})
	}
}

// client returns a client of the member on a host only.
func (f *fleet) client(h *host) *clientv3.Client {
	f.t.Helper()
	if f.clients[h] == nil {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: []string{h.clientURL()}, Logger: zap.NewNop(), TLS: tlsOf(f.t, h),
			DialKeepAliveTime: time.Second, DialKeepAliveTimeout: time.Second,
		})
		expect.NoError(f.t, err)
		f.t.Cleanup(func() { _ = client.Close() })
		f.clients[h] = client
	}
	return f.clients[h]
}

// tlsOf returns the TLS configuration for clients of etcd and of the store, which both have certificates of
// etcd's CA.
func tlsOf(t *testing.T, h *host) *tls.Config {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(h.path(pki+"/etcd/healthcheck-client.crt"), h.path(pki+"/etcd/healthcheck-client.key"))
	expect.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(h.read(pki + "/etcd/ca.crt")))
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, MinVersion: tls.VersionTLS12}
}

// store is a versitygw on its own host. Its log has every request, in order, with the client's address.
type store struct {
	h                    *host
	accessKey, secretKey string
	client               *s3.Client
}

const (
	storePort   = "7070"
	storeBucket = "backups"
	storePrefix = "etcd/"
)

func newStore(h *host) *store {
	h.t.Helper()
	s := &store{h: h, accessKey: "fleet", secretKey: strings.Repeat("not-a-secret", 3)}
	data := "/var/lib/etcdha/s3"
	for _, dir := range []string{data + "/iam", data + "/objects"} {
		expect.NoError(h.t, os.MkdirAll(h.path(dir), 0o700))
	}

	h.start("env", "ROOT_ACCESS_KEY="+s.accessKey, "ROOT_SECRET_KEY="+s.secretKey,
		tool("versitygw"), "--port", h.address+":"+storePort, "--iam-dir", data+"/iam", "--access-log", h.log("requests"),
		"--cert", pki+"/etcd/server.crt", "--key", pki+"/etcd/server.key", data+"/objects")

	s.client = s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: aws.String("https://" + h.address + ":" + storePort), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(s.accessKey, s.secretKey, ""),
		HTTPClient:  &http.Client{Transport: &http.Transport{TLSClientConfig: tlsOf(h.t, h)}, Timeout: requestLimit},
	})
	wait.Until(h.t, "the store makes a bucket", func(context.Context) error {
		_, err := s.client.CreateBucket(h.t.Context(), &s3.CreateBucketInput{Bucket: aws.String(storeBucket)})
		return err
	})
	return s
}

func (s *store) url() string {
	return fmt.Sprintf("s3://%s/%s?endpoint=https://%s:%s&ca-file=%s/etcd/ca.crt&path-style=true&region=us-east-1",
		storeBucket, strings.TrimSuffix(storePrefix, "/"), s.h.address, storePort, pki)
}

// daemon is etcdha daemon on a host, with all its processes.
type daemon struct {
	h     *host
	lives []*life
}

// life is one process of a daemon.
type life struct {
	*command
	began   time.Time
	ended   time.Time // when it was killed or has ended; zero while it runs
	stopped []span    // times for which it was suspended, each longer than a lease
}

// span is a period. A zero end is in the future.
type span struct{ from, to time.Time }

// quick has the durations of all elections. The daemon and Kubernetes' components have the same flags for them.
var quick = struct{ lease, renew, retry time.Duration }{8 * time.Second, 6 * time.Second, time.Second}

// run starts a process.
func (d *daemon) run() {
	d.h.t.Helper()
	d.lives = append(d.lives, &life{began: time.Now(), command: d.h.start(
		tool("etcdha"), "daemon", "--config="+fleetConfig, "--leader-elect-lease-duration="+quick.lease.String(),
		"--leader-elect-renew-deadline="+quick.renew.String(), "--leader-elect-retry-period="+quick.retry.String())})
}

func (d *daemon) life() *life { return d.lives[len(d.lives)-1] }

// kill ends the process at once.
func (d *daemon) kill() {
	d.life().ended = time.Now()
	d.life().signal(unix.SIGKILL)
	d.life().wait()
}

// end sends SIGTERM, and expects exit code 0.
func (d *daemon) end(t *testing.T) {
	t.Helper()
	d.life().signal(unix.SIGTERM)
	r := d.life().wait()
	d.life().ended = time.Now()
	if r.code != 0 {
		t.Errorf("want exit 0 after SIGTERM: %v", r)
	}
}
