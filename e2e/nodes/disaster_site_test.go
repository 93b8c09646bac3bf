//go:build linux

package nodes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A site has hosts with systemd and sshd, on which units run etcd.
// The test writes in place of Kubernetes, so that a disaster takes seconds.
type site struct {
	*cluster
	ca, otherCA *pkitest.CA
}

const (
	pkiDir       = "/root/pki"
	foreignStore = "/share/foreign"
	etcdPID      = "systemctl show --value -p MainPID etcd"
)

func newSite(t *testing.T) *site {
	return &site{cluster: newLab(t), ca: pkitest.New(t), otherCA: pkitest.New(t)}
}

// in returns the site for a subtest.
func (s *site) in(t *testing.T) *site {
	return &site{cluster: &cluster{t: t, lab: s.lab, began: time.Now()}, ca: s.ca, otherCA: s.otherCA}
}

// clean returns a host that is on, and has nothing of an earlier story.
func (s *site) clean(name string) *node {
	n := s.node(name)
	if !n.host.IsOn() {
		n.powerOn()
	}
	n.must(`systemctl kill --signal=KILL etcd || true; systemctl stop etcd kubelet containerd || true; systemctl start ssh; iptables -F
rm -rf /var/lib/etcd* /etc/kubernetes /etc/systemd/system/{etcd*,*.wants/{etcd*,kubelet*}} ` + pkiDir)
	return n
}

// issue gives a host the certificate NAME.crt for an address.
func (n *node) issue(ca *pkitest.CA, name, address string, usages ...x509.ExtKeyUsage) {
	cert, key := ca.Issue(n.t, n.name, func(c *x509.Certificate) {
		if c.IPAddresses = append(c.IPAddresses, net.ParseIP(address)); len(usages) > 0 {
			c.ExtKeyUsage = usages
		}
	})
	dir := n.disk(pkiDir)
	expect.NoError(n.t, os.MkdirAll(dir, 0o700))
	for to, from := range map[string]string{"ca.crt": ca.File, name + ".crt": cert, name + ".key": key} {
		data, err := os.ReadFile(from)
		expect.NoError(n.t, errors.Join(err, os.WriteFile(filepath.Join(dir, to), data, 0o600)))
	}
}

// unitOf returns a unit of etcd. The timeouts are for many clusters on few cores.
func unitOf(n *node, state string, members ...*node) string {
	return fmt.Sprintf(`[Service]
ExecStart=/usr/bin/etcd --name=%[1]s --data-dir=/var/lib/etcd --heartbeat-interval=300 --election-timeout=2000 --log-level=error \
  --listen-client-urls=https://127.0.0.1:2379,https://%[2]s:2379 --advertise-client-urls=https://%[2]s:2379 \
  --listen-peer-urls=https://%[2]s:2380 --initial-advertise-peer-urls=https://%[2]s:2380 \
  --cert-file=%[3]s/server.crt --key-file=%[3]s/server.key --trusted-ca-file=%[3]s/ca.crt --client-cert-auth=true \
  --peer-cert-file=%[3]s/peer.crt --peer-key-file=%[3]s/peer.key --peer-trusted-ca-file=%[3]s/ca.crt --peer-client-cert-auth=true \
  --initial-cluster-state=%[4]s --initial-cluster=%[5]s
Restart=always
RestartSec=5
[Install]
WantedBy=multi-user.target
`, n.name, n.address, pkiDir, state, initialCluster(members))
}

// An installation is a cluster of etcd, with a record of its acknowledged writes.
type installation struct {
	*site
	ca      *pkitest.CA
	members []*node
	id      uint64
	writes  []acknowledged
}

type acknowledged struct {
	key      string
	revision int64
	at       time.Time
}

// install starts a new cluster on clean hosts.
func (s *site) install(ca *pkitest.CA, names ...string) *installation {
	in := &installation{site: s, ca: ca}
	for _, name := range names {
		in.members = append(in.members, s.clean(name))
	}

	for _, n := range in.members {
		n.issue(ca, "server", n.address)
		n.issue(ca, "peer", n.address)
		n.write(etcdUnitFile, unitOf(n, "new", in.members...))
	}

	atOnce("systemctl enable --now etcd", in.members...)
	for _, n := range in.members {
		s.until(n.name+" serves", func() error {
			answer, err := in.read(n)
			if err == nil {
				in.id = answer.Header.ClusterId
			}
			return err
		})
	}
	return in
}

// request calls fn with a client of one member.
func (in *installation) request(n *node, fn func(context.Context, pb.KVClient) error) error {
	security := &tls.Config{RootCAs: in.ca.Pool, Certificates: []tls.Certificate{in.ca.Pair(in.t, "client")}}
	conn, err := grpc.NewClient("passthrough:///"+n.address+":2379", grpc.WithTransportCredentials(credentials.NewTLS(security)),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return in.dial(ctx, "tcp", address) }))
	expect.NoError(in.t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(in.t.Context()), 3*time.Second)
	defer cancel()
	return fn(ctx, pb.NewKVClient(conn))
}

const writtenPrefix = "/registry/secrets/"

// read returns the written keys, by a request that needs a quorum.
func (in *installation) read(n *node) (answer *pb.RangeResponse, err error) {
	err = in.request(n, func(ctx context.Context, kv pb.KVClient) (err error) {
		answer, err = kv.Range(ctx, &pb.RangeRequest{
			Key:      []byte(writtenPrefix),
			RangeEnd: []byte(clientv3.GetPrefixRangeEnd(writtenPrefix)),
			KeysOnly: true,
		})
		return err
	})
	return answer, err
}

func (in *installation) put(key string, value []byte) (revision int64) {
	wait.Until(in.t, "etcd takes a write", func(context.Context) error {
		return in.request(in.members[0], func(ctx context.Context, kv pb.KVClient) error {
			answer, err := kv.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: value})
			revision = answer.GetHeader().GetRevision()
			return err
		})
	})
	return revision
}

func (in *installation) putObject(key, version, kind string, object interface{ Marshal() ([]byte, error) }) {
	raw, err := object.Marshal()
	expect.NoError(in.t, err)
	value, err := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: version, Kind: kind}, Raw: raw}).Marshal()
	expect.NoError(in.t, err)
	in.put(key, append([]byte("k8s\x00"), value...))
}

// withKubernetes writes the object by which an installation of Kubernetes is known, and some more.
func (in *installation) withKubernetes() *installation {
	meta := metav1.ObjectMeta{Name: "kube-system", UID: types.UID(fmt.Sprint(time.Now().UnixNano())), CreationTimestamp: metav1.Now()}
	in.putObject("/registry/namespaces/kube-system", "v1", "Namespace", &corev1.Namespace{ObjectMeta: meta})
	in.work()
	return in
}

// work renews a lease as kubelet does, and writes some keys.
func (in *installation) work() {
	lease := coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: new(metav1.NowMicro())}}
	in.putObject("/registry/leases/kube-node-lease/node", "coordination.k8s.io/v1", "Lease", &lease)
	for range 3 {
		key := fmt.Sprint(writtenPrefix, "shop/", len(in.writes))
		in.writes = append(in.writes, acknowledged{key, in.put(key, bytes.Repeat([]byte(key), 100)), time.Now()})
	}
}

func (in *installation) save(store string) {
	in.members[0].eventually("etcdha snapshot save --store=" + store)
}

// lostOn waits until a member serves, and returns the acknowledged writes that it lacks, and the id of its cluster.
func (in *installation) lostOn(n *node) (lost []acknowledged, id uint64) {
	var answer *pb.RangeResponse
	wait.Until(in.t, n.name+" serves", func(context.Context) (err error) {
		answer, err = in.read(n)
		return err
	})
	return slices.DeleteFunc(slices.Clone(in.writes), func(w acknowledged) bool {
		return slices.ContainsFunc(answer.Kvs, func(kv *mvccpb.KeyValue) bool { return string(kv.Key) == w.key })
	}), answer.Header.ClusterId
}
