package provision_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// The member m1 has these.
const (
	pki       = "/etc/etcd/m1"
	clientURL = "https://" + ownAddress + ":2379"
	peerURL   = "https://" + ownAddress + ":2380"
)

const otherPeerURL = "https://" + otherAddress + ":2380"

const day = 24 * time.Hour

// flagsOf returns the flags of a member whose files are in directories with its name.
func flagsOf(name, address string) []string {
	return strings.Fields(strings.NewReplacer("NAME", name, "ADDRESS", address).Replace(`
		--name=NAME --data-dir=/var/lib/NAME --heartbeat-interval=10 --election-timeout=100
		--listen-client-urls=https://ADDRESS:2379 --advertise-client-urls=https://ADDRESS:2379
		--listen-peer-urls=https://ADDRESS:2380 --initial-advertise-peer-urls=https://ADDRESS:2380
		--initial-cluster=NAME=https://ADDRESS:2380
		--cert-file=/etc/etcd/NAME/server.crt --key-file=/etc/etcd/NAME/server.key
		--trusted-ca-file=/etc/etcd/NAME/ca.crt --client-cert-auth=true
		--peer-cert-file=/etc/etcd/NAME/peer.crt --peer-key-file=/etc/etcd/NAME/peer.key
		--peer-trusted-ca-file=/etc/etcd/NAME/ca.crt --peer-client-cert-auth=true`))
}

func unitOf(flags []string) string {
	return "[Service]\nEnvironment=GOMAXPROCS=1\nExecStart=" + provision.Program + " \\\n  " + strings.Join(flags, " \\\n  ") + "\n"
}

// newCA returns a CA that has its certificate, its key and all that it issues in a directory.
func newCA(t *testing.T, dir string) *pkitest.CA {
	ca := pkitest.New(t)
	write(t, dir+"/ca.crt", read(t, ca.File))
	ca.Dir, ca.File = dir, dir+"/ca.crt"
	ca.WriteKey(t, dir+"/ca.key")
	return ca
}

// forMonth makes a certificate valid for 30 days, of which one is left.
func forMonth(c *x509.Certificate) {
	c.NotAfter = time.Now().Add(day)
	c.NotBefore = c.NotAfter.Add(-30 * day)
}

func forM1(c *x509.Certificate) {
	c.Subject.CommonName, c.Subject.Organization = "m1", []string{"example"}
	c.DNSNames, c.IPAddresses = []string{"m1.example.org", "etcd.example.org"}, []net.IP{net.ParseIP(ownAddress)}
}

func forClient(c *x509.Certificate) {
	c.IPAddresses, c.ExtKeyUsage = nil, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
}

// certifyM1 gives m1 the certificates that kubeadm would.
func certifyM1(t *testing.T) *pkitest.CA {
	ca := newCA(t, pki)
	ca.Issue(t, "server", forM1, forMonth)
	ca.Issue(t, "peer", forM1, forMonth)
	ca.Issue(t, "healthcheck-client", forClient, forMonth)
	return ca
}

// leafOf returns a certificate, and fails unless it belongs to its key. stem is the name of both files without the extension.
func leafOf(t *testing.T, stem string) *x509.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(stem+".crt", stem+".key")
	expect.NoError(t, err)
	return pair.Leaf
}

// A member is m1: a real etcd with TLS, which systemd runs.
type member struct {
	*clientv3.Client
	t     *testing.T
	ca    *pkitest.CA
	owner datadir.Owner
}

func (m *machine) startEtcd() *member {
	t := m.t
	e := &member{t: t, ca: certifyM1(t)}
	expect.NoError(t, os.Symlink(releasedEtcd, provision.Program))
	m.startUnit("etcd", unitOf(flagsOf("m1", ownAddress)))
	t.Cleanup(func() {
		if log, err := os.ReadFile(unitsDir + "/etcd.log"); err == nil && t.Failed() {
			t.Logf("the log of etcd ends with:\n%s", log[max(0, len(log)-2000):])
		}
	})
	header := e.await().Header
	e.owner = datadir.Owner{Cluster: header.ClusterId, Member: header.MemberId}
	return e
}

// await returns once etcd serves. It connects anew, because an old connection would be in its back-off.
func (e *member) await() *clientv3.GetResponse {
	e.t.Helper()
	security := &tls.Config{RootCAs: e.ca.Pool, Certificates: []tls.Certificate{e.ca.Pair(e.t, "test", forClient)}}
	wait.Until(e.t, "etcd listens", func(ctx context.Context) error {
		conn, err := net.Dial("tcp", strings.TrimPrefix(clientURL, "https://"))
		if err == nil {
			return conn.Close()
		}
		if host.IsStopped(ctx, "etcd") {
			return wait.Final(err)
		}
		return err
	})
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{clientURL}, TLS: security, Logger: zap.NewNop()})
	expect.NoError(e.t, err)
	e.t.Cleanup(func() { _ = client.Close() })
	e.Client = client
	return wait.Etcd(e.t, func(ctx context.Context) (*clientv3.GetResponse, error) { return client.Get(ctx, "key") })
}

// quota returns the --quota-backend-bytes with which etcd runs.
func (e *member) quota() int64 {
	e.t.Helper()
	e.await()
	return wait.Etcd(e.t, func(ctx context.Context) (*clientv3.StatusResponse, error) { return e.Status(ctx, clientURL) }).DbSizeQuota
}

func (e *member) pid() int { return host.Process(e.owner.Cluster, quorum.ID(e.owner.Member)) }

// change returns a restart of the member with some settings.
func (e *member) change(settings map[string]string) provision.Change {
	return provision.Change{Member: e.owner, Settings: settings, Endpoint: clientURL, Wait: wait.Patience}
}
