package command

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// countedMember is a real member that counts the requests for its data.
type countedMember struct {
	t      *testing.T
	client *clientv3.Client
	url    string

	reads, snapshots atomic.Int32
}

func startCountedMember(t *testing.T) *countedMember {
	m := &countedMember{t: t}
	m.url = etcdtest.Start(t, func(c *embed.Config) {
		c.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.ChainUnaryInterceptor(m.countRead), grpc.ChainStreamInterceptor(m.countSnapshot)}
	})

	m.client = must.Get(clientv3.New(clientv3.Config{Endpoints: []string{m.url}, Logger: zap.NewNop()}))
	t.Cleanup(func() { _ = m.client.Close() })
	return m
}

func (m *countedMember) countRead(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	switch r := request.(type) {
	case *pb.TxnRequest:
		m.reads.Add(1)
	case *pb.RangeRequest:
		if !r.CountOnly { // the choice of a member counts one key, to see that the member is up to date
			m.reads.Add(1)
		}
	}
	return handle(ctx, request)
}

func (m *countedMember) countSnapshot(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if info.FullMethod == pb.Maintenance_Snapshot_FullMethodName {
		m.snapshots.Add(1)
	}
	return handle(server, stream)
}

// do runs the operations in one transaction, and returns the revision after it.
func (m *countedMember) do(ops ...clientv3.Op) int64 {
	return must.Get(m.client.Txn(m.t.Context()).Then(ops...).Commit()).Header.Revision
}

// put writes an object. metadata is empty, or has further fields of the object's metadata, each with a comma after it.
func (m *countedMember) put(o storedObject, metadata string, options ...clientv3.OpOption) int64 {
	return m.do(clientv3.OpPut(o.key(), o.value(metadata), options...))
}

// extracted is all that a user sees of snapshot extract.
type extracted struct{ Stdout, Stderr, Err string }

// otherProcess matches a line that depends on the machine. A snapshot looks at the WAL of every running etcd, and another test may
// just be writing one.
var otherProcess = regexp.MustCompile(`level=INFO msg="cannot copy the db file from this host.*\n`)

// extract runs snapshot extract, after it has reset the counts.
func (m *countedMember) extract(line string) extracted {
	m.reads.Store(0)
	m.snapshots.Store(0)

	var stdout, stderr bytes.Buffer
	app := newApp("test")
	app.Writer, app.ErrWriter = &stdout, &stderr
	err := runApp(m.t.Context(), app, strings.Fields("etcdha snapshot extract --endpoints "+m.url+" "+line))

	e := extracted{Stdout: stdout.String(), Stderr: logTime.ReplaceAllString(stderr.String(), "")}
	e.Stderr = otherProcess.ReplaceAllString(e.Stderr, "")
	if err != nil {
		e.Err = err.Error() + "\n" + fail.Hint(err).Text
	}
	return e
}

// storedObject is an object under the key that kube-apiserver gives it.
type storedObject struct {
	directory, namespace, name string
	apiVersion, kind, spec     string
	types                      []string // ways to write its TYPE
}

func (o storedObject) key() string {
	return filepath.Join("/registry", o.directory, o.namespace, o.name)
}

const testEncryption = `{kind: EncryptionConfiguration, resources: [{resources: [secrets], providers: [
  {aesgcm: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]}`

// value encrypts a Secret with the key of testEncryption.
func (o storedObject) value(metadata string) string {
	value := fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{%s"namespace":%q,"name":%q},"spec":{%s}}`,
		o.apiVersion, o.kind, metadata, o.namespace, o.name, o.spec)
	if o.kind != "Secret" {
		return value
	}

	gcm := must.Get(cipher.NewGCM(must.Get(aes.NewCipher([]byte("0123456789abcdef")))))
	nonce := make([]byte, gcm.NonceSize())
	return "k8s:enc:aesgcm:v1:key1:" + string(gcm.Seal(nonce, nonce, []byte(value), []byte(o.key())))
}

const deleting = `"deletionTimestamp":"2026-01-01T00:00:00Z",`

// storedObjects has each form of key. The Order and the PodDisruptionBudget are stored in versions that may have to be converted.
var storedObjects = map[string]storedObject{
	"namespace": {"namespaces", "", "shop", "v1", "Namespace", "", []string{"ns", "namespace"}},
	"node":      {"minions", "", "web", "v1", "Node", "", []string{"node", "nodes"}},
	"configmap": {"configmaps", "shop", "web", "v1", "ConfigMap", "", []string{"cm", "configmap"}},
	"namesake":  {"configmaps", "other", "web", "v1", "ConfigMap", "", []string{"configmaps"}},
	"secret":    {"secrets", "shop", "web", "v1", "Secret", "", []string{"secret"}},
	"service":   {"services/specs", "shop", "web", "v1", "Service", `"clusterIP":"10.96.0.7"`, []string{"svc", "services"}},
	"budget":    {"poddisruptionbudgets", "shop", "web", "policy/v1beta1", "PodDisruptionBudget", "", []string{"pdb", "pdb.policy"}},
	"order":     {"example.com/orders", "shop", "web", "example.com/v1alpha1", "Order", "", []string{"order", "orders.example.com"}},
	"apiservice": {
		"apiregistration.k8s.io/apiservices", "", "v1beta1.policy", "apiregistration.k8s.io/v1", "APIService", "", []string{"apiservice"},
	},
	"definition": {
		"apiextensions.k8s.io/customresourcedefinitions", "", "orders.example.com", "apiextensions.k8s.io/v1", "CustomResourceDefinition",
		`"group":"example.com","versions":[{"name":"v1","served":true,"storage":true}]`, []string{"crd"},
	},
}

func TestExtractNowCountsRequests(t *testing.T) {
	m := startCountedMember(t)
	for _, o := range storedObjects {
		m.put(o, "")
	}
	changed := m.put(storedObjects["configmap"], `"labels":{"price":"free"},`)
	m.put(storedObjects["service"], deleting)
	for i := range 501 {
		m.do(clientv3.OpPut(fmt.Sprint("/many/", i), "1"))
	}
	for i := range 17 {
		m.do(clientv3.OpPut(fmt.Sprint("/large/", i), strings.Repeat("x", 1<<20)))
	}

	for _, test := range []struct {
		line, says       string
		reads, snapshots int32
	}{
		{"configmap/web -n shop", "price: free", 1, 0},
		{fmt.Sprint("configmap/web -n shop --changed --before ", changed), "kind: ConfigMap", 1, 0},
		{"node/web", "kind: Node", 1, 0},
		{"crd/orders.example.com", "kind: CustomResourceDefinition", 1, 0},
		{"orders.example.com/web -n shop", "apiVersion: example.com/v1\n", 1, 0},
		{"--prefix /many/50", `put -- "/many/500" "1"`, 1, 0},
		{"order/web -n shop", "apiVersion: example.com/v1\n", 2, 0},

		{"configmaps -n shop", "price: free", 0, 1},
		{"configmap/web", "namespace: other", 1, 1},
		{"service/web -n shop", "kind: Service", 1, 1},
		{"configmap/typo -n shop", "no such object", 1, 1},
		{"--prefix /many/", `put -- "/many/99" "1"`, 1, 1},
		{"--prefix /large/", `put -- "/large/16"`, 1, 1},
	} {
		got := m.extract("--now " + test.line)
		expect.Contains(t, got.Stdout+got.Err, test.says)
		expect.Equal(t, "reads of "+test.line, m.reads.Load(), test.reads)
		expect.Equal(t, "snapshots of "+test.line, m.snapshots.Load(), test.snapshots)
	}
}

// After random writes, --now must print what the same command prints for a snapshot, on both streams and in its error.
func TestExtractNowEqualsASnapshot(t *testing.T) {
	m := startCountedMember(t)
	dir := t.TempDir()
	encryption := filepath.Join(dir, "encryption.yaml")
	write(t, encryption, testEncryption)
	random := rand.New(rand.NewPCG(1, 2))

	direct, all := 0, 0
	for round := range rounds.Of(12, 3) {
		revision := m.writeRandomly(random)
		if round%3 == 2 {
			must.Get(m.client.Compact(t.Context(), revision-10, clientv3.WithCompactPhysical()))
		}
		file := filepath.Join(dir, fmt.Sprint(round, ".db"))
		run(t, "snapshot save --quiet --endpoints "+m.url+" "+file)

		for range 25 {
			line := randomSelection(random, revision)
			if random.IntN(4) > 0 {
				line += " --encryption-config " + encryption
			}

			want := m.extract(file + " " + line)
			want.Err = strings.ReplaceAll(want.Err, file, "a snapshot of now")
			expect.Equal(t, fmt.Sprintf("round %d, --now %s", round, line), m.extract("--now "+line), want)

			all++
			if m.snapshots.Load() == 0 {
				direct++
			}
		}
	}

	if direct < all/3 || direct == all {
		t.Errorf("%d of %d commands took no snapshot, want at least a third, but not all", direct, all)
	}
}

// writeRandomly changes, marks and deletes objects and other keys, and returns the last revision. Some of them have leases.
func (m *countedMember) writeRandomly(random *rand.Rand) (revision int64) {
	lease := must.Get(m.client.Grant(m.t.Context(), 3600)).ID

	for i := range 40 {
		o := randomObject(random)
		labels := fmt.Sprintf(`"labels":{"write":"%d"},`, i)
		switch random.IntN(10) {
		case 0:
			revision = m.do(clientv3.OpDelete(o.key()))
		case 1:
			revision = m.put(o, deleting)
		case 2:
			revision = m.put(o, labels, clientv3.WithLease(lease))
		case 3:
			revision = m.do(clientv3.OpPut(fmt.Sprint("/other/z", i%3), labels), clientv3.OpPut(fmt.Sprint("/other/a", i%3), "\x00\xff"))
		default:
			revision = m.put(o, labels)
		}
	}

	if random.IntN(2) == 0 {
		revision = must.Get(m.client.Revoke(m.t.Context(), lease)).Header.Revision
	}
	return revision
}

func randomObject(random *rand.Rand) storedObject {
	return storedObjects[pick(random, slices.Sorted(maps.Keys(storedObjects))...)]
}

// randomSelection returns arguments for a cluster at the given revision. They may ask for a compacted or a future revision.
func randomSelection(random *rand.Rand, revision int64) string {
	state := pick(random, "", "", fmt.Sprint(" --rev ", revision+1-random.Int64N(15)), fmt.Sprint(" --before ", revision-random.Int64N(15)))
	if random.IntN(6) == 0 {
		return "--prefix " + pick(random, "/other/", "/other/a", "/registry/", "/none") + state
	}

	o := randomObject(random)
	line := pick(random, o.types...) + "/" + o.name
	if random.IntN(6) > 0 {
		line += " -n " + pick(random, "shop", "shop", "shop", "other")
	}
	return line + state + pick(random, "", "", " --raw", " --changed", " --missing", " --missing --changed", " --keep-addresses")
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }
