package apiserver

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
)

// inProtobuf encodes a v1.Endpoints as kube-apiserver stores it.
func inProtobuf(t testing.TB, inJSON string) []byte {
	t.Helper()
	var object storedEndpoints
	err := json.Unmarshal([]byte(inJSON), &object)
	var stored runtime.Unknown
	if err == nil {
		stored.Raw, err = object.Marshal()
	}
	var value []byte
	if err == nil {
		value, err = stored.Marshal()
	}
	if err != nil {
		t.Fatal(err)
	}
	return slices.Concat([]byte("k8s\x00"), value)
}

// etcd is a real member, whose connections a test can close.
type etcd struct {
	endpoint string
	client   *clientv3.Client
	closed   bool
}

var errClosed = errors.New("connection refused")

// startEtcd starts a cluster of one member.
func startEtcd(t *testing.T, token string) *etcd {
	t.Helper()
	e := &etcd{endpoint: etcdtest.Start(t, func(c *embed.Config) { c.InitialClusterToken = token })}
	var err error
	if e.client, err = (etcdclient.Config{InsecureTransport: true, DialTimeout: 5 * time.Second}).Dial(e.endpoint); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeAll(t, e.client) })
	return e
}

func closeAll(t *testing.T, closers ...io.Closer) {
	for _, c := range closers {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// conn connects to the member.
func (e *etcd) conn() (*grpc.ClientConn, error) {
	if e.closed {
		return nil, errClosed
	}
	return e.client.ActiveConnection(), nil
}

// ways has the members by endpoint.
type ways map[string]*etcd

func (w ways) conn(endpoint string) (*grpc.ClientConn, error) {
	if w[endpoint] == nil {
		return nil, errClosed
	}
	return w[endpoint].conn()
}
