package command

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// hashing is a member that computes a hash.
type hashing struct {
	pb.UnimplementedMaintenanceServer
	busy  *atomic.Int32 // number of members that are hashing now
	hangs bool
	asked atomic.Int32
}

func (h *hashing) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{}, nil
}

func (h *hashing) HashKV(ctx context.Context, _ *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	h.asked.Add(1)
	if h.hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	others := h.busy.Add(1) - 1
	defer h.busy.Add(-1)
	return &pb.HashKVResponse{Header: &pb.ResponseHeader{}, Hash: uint32(others)}, nil
}

func (h *hashing) start(t *testing.T) (endpoint string) {
	return serveGRPC(t, func(server *grpc.Server) { pb.RegisterMaintenanceServer(server, h) })
}

// serveGRPC runs a server until the test ends.
func serveGRPC(t *testing.T, register func(*grpc.Server)) (endpoint string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	register(server)
	go func() { _ = server.Serve(listener) }() // until Stop
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// A member applies no writes while it hashes. So only one member is queried at a time, and no other one after
// a member that may still be hashing.
func TestHashKVOneMemberAtATime(t *testing.T) {
	var busy atomic.Int32
	var members [4]*hashing
	var endpoints []string
	for i := range members {
		members[i] = &hashing{busy: &busy, hangs: i == 2}
		endpoints = append(endpoints, members[i].start(t))
	}

	var stdout, stderr bytes.Buffer
	app := newApp("test")
	app.Writer, app.ErrWriter = &stdout, &stderr
	err := runApp(t.Context(), app,
		[]string{"etcdha", "endpoint", "hashkv", "--command-timeout=3s", "--endpoints=" + strings.Join(endpoints, ",")})

	if err == nil || err.Error() != "failed to get the hash from 2 of 4 endpoints" {
		t.Errorf("error %v", err)
	}
	if want := endpoints[0] + ", 0, 0\n" + endpoints[1] + ", 0, 0\n"; stdout.String() != want {
		t.Errorf("printed\n%s, expected\n%s", &stdout, want)
	}
	if members[3].asked.Load() != 0 || !strings.Contains(stderr.String(),
		endpoints[3]+" (skipped, because another endpoint, "+endpoints[2]+", may still be computing its hash)\n") {
		t.Errorf("the last one was asked %d times:\n%s", members[3].asked.Load(), &stderr)
	}
}

// unstarted is a member whose list has no client URLs.
type unstarted struct {
	pb.UnimplementedClusterServer
}

func (unstarted) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{MemberId: 1}, Members: []*pb.Member{{ID: 1}}}, nil
}

func TestHealthOfNoEndpointsIsAFailure(t *testing.T) {
	endpoint := serveGRPC(t, func(server *grpc.Server) { pb.RegisterClusterServer(server, unstarted{}) })

	app := newApp("test")
	app.Writer, app.ErrWriter = io.Discard, io.Discard
	err := runApp(t.Context(), app, []string{"etcdha", "endpoint", "health", "--cluster", "--endpoints=" + endpoint})
	expect.Contains(t, err, "no member has a client URL")
}
