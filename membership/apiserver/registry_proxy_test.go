package apiserver

import (
	"context"
	"net"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// proxy lists members without a header, as etcd's grpc-proxy does.
type proxy struct{ pb.UnimplementedClusterServer }

func (proxy) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: []*pb.Member{{Name: "proxy"}}}, nil
}

// Without a header, the cluster of an endpoint is not known, so it is refused.
func TestRegistryBehindProxy(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterClusterServer(server, proxy{})
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeAll(t, conn) })

	r := NewRegistry(func(string) (*grpc.ClientConn, error) { return conn, nil }, []string{"http://proxy"}, "")
	_, _, err = r.Withdrawals(t.Context())
	wantError(t, err, "http://proxy: the endpoint is a proxy", "hint: pass the client URLs of the members")
	wantError(t, r.Withdraw(t.Context(), Withdrawal{ID: 1}), "http://proxy: the endpoint is a proxy")
}
