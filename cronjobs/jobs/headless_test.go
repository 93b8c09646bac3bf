package jobs

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/status/jobname"
)

// headless is a member whose replies have no header. A list of members that comes through etcd's grpc-proxy
// has none.
type headless struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedKVServer
	pb.UnimplementedMaintenanceServer
}

func (headless) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: []*pb.Member{{}}}, nil
}

func (headless) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, nil
}

func (headless) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{}, nil
}

// serveMember serves a member on loopback, and returns its client URL.
func serveMember(t testing.TB, m interface {
	pb.ClusterServer
	pb.KVServer
	pb.MaintenanceServer
}) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterClusterServer(server, m)
	pb.RegisterKVServer(server, m)
	pb.RegisterMaintenanceServer(server, m)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return "http://" + l.Addr().String()
}

// A reply without a header fails the job, and does not end the process.
func TestRepliesWithoutHeader(t *testing.T) {
	at := serveMember(t, headless{})
	w := &world{TB: t, spool: t.TempDir(), config: config.Cluster{Name: "proxied", Endpoints: []string{at}, Local: at, InsecureTransport: true,
		Stores: []config.Store{{Name: "disk", URL: t.TempDir()}}}}

	if seen := w.worker().ObserveMembers(t.Context()); seen.Err == "" && seen.Members[0].Healthy {
		t.Errorf("a member without a header is healthy: %+v", seen)
	}
	for _, job := range []jobname.Name{jobname.Snapshot, jobname.Health} {
		if summary, err := w.do(job, time.Now()); err == nil {
			t.Errorf("%s: %s", job, summary)
		}
	}
	if id, err := w.worker().SaveEmergency(t.Context()); err == nil {
		t.Errorf("an emergency backup: %s", id)
	}
	r := NewRegistry(w.config, RegistryOptions{
		Instance:      "cp-1",
		LeaseDuration: testLease,
		RetryPeriod:   testRetry,
		Now:           time.Now,
		Log:           slog.New(slog.DiscardHandler),
	})
	defer r.Close()
	if a, err := r.Attending(t.Context()); err == nil && len(a.Instances) > 0 {
		t.Errorf("attendance: %+v", a)
	}
	if lock, err := r.Lead(t.Context()); err == nil {
		t.Errorf("took a lock: %v", lock)
	}
}
