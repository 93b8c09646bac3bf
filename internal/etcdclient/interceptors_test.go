package etcdclient_test

import (
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/proxy/grpcproxy"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// etcd's proxy sends its list of members without a header. The client adds an empty one.
func TestEveryReplyHasAHeader(t *testing.T) {
	client, err := etcdclient.Config{}.Dial(startProxy(t, etcdtest.Start(t, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	status, err := client.Status(t.Context(), client.Endpoints()[0])
	if err != nil || status.Header.ClusterId == 0 {
		t.Errorf("status %v, %v", status, err)
	}
	list, err := client.MemberList(t.Context())
	expect.NoError(t, err)
	expect.Equal(t, "members", len(list.Members), 1)
	expect.Equal(t, "cluster ID in the member list", list.Header.ClusterId, 0)
	expect.Equal(t, "member ID in the member list", list.Header.MemberId, 0)
}

// startProxy runs etcd grpc-proxy in front of one member.
func startProxy(t *testing.T, member string) (endpoint string) {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{member}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	server := grpc.NewServer()
	cluster, _ := grpcproxy.NewClusterProxy(zap.NewNop(), client, l.Addr().String(), "")
	pb.RegisterClusterServer(server, cluster)
	pb.RegisterMaintenanceServer(server, grpcproxy.NewMaintenanceProxy(client))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() {
		server.Stop()
		_ = client.Close()
	})

	return "http://" + l.Addr().String()
}
