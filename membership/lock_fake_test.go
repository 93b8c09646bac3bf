package membership_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership"
)

// member is a fake etcd of a given cluster, which grants every lease and lock.
type member struct {
	pb.UnimplementedLeaseServer
	pb.UnimplementedKVServer
	pb.UnimplementedClusterServer
	pb.UnimplementedAuthServer
	cluster atomic.Uint64
	looked  atomic.Bool // the lock was read
	next    uint64      // its cluster after that; 0: unchanged
	lists   atomic.Int64
	deaf    atomic.Bool // renewals are not answered
	renewed atomic.Int64
	streams atomic.Int64 // number of streams for renewals
}

func (m *member) header() *pb.ResponseHeader {
	if m.looked.Load() && m.next != 0 {
		return &pb.ResponseHeader{ClusterId: m.next}
	}
	return &pb.ResponseHeader{ClusterId: m.cluster.Load()}
}

func (m *member) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	h := m.header()
	m.looked.Store(true)
	return &pb.RangeResponse{Header: h}, nil
}

func (m *member) Txn(context.Context, *pb.TxnRequest) (*pb.TxnResponse, error) {
	return &pb.TxnResponse{Header: m.header(), Succeeded: true}, nil
}

func (m *member) LeaseGrant(_ context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	return &pb.LeaseGrantResponse{Header: m.header(), ID: 7, TTL: r.TTL}, nil
}

func (m *member) LeaseRevoke(context.Context, *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	return &pb.LeaseRevokeResponse{Header: m.header()}, nil
}

func (m *member) LeaseKeepAlive(s pb.Lease_LeaseKeepAliveServer) error {
	if m.streams.Add(1)%3 == 2 { // every third stream fails at once
		return status.Error(codes.Unavailable, "no leader")
	}
	for answered := 1; ; answered++ {
		if _, err := s.Recv(); err != nil {
			return err
		}
		m.renewed.Add(1)
		if m.deaf.Load() {
			<-s.Context().Done()
			return s.Context().Err()
		}
		if err := s.Send(&pb.LeaseKeepAliveResponse{Header: m.header(), ID: 7, TTL: 60}); err != nil || answered == perStream {
			return err
		}
	}
}

// perStream is the number of renewals on one stream.
const perStream = 5

func (m *member) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	m.lists.Add(1)
	return &pb.MemberListResponse{Header: m.header()}, nil
}

// Authenticate never answers.
func (m *member) Authenticate(ctx context.Context, _ *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// serve ends with the test.
func serve(t *testing.T, m *member, l net.Listener) {
	s := grpc.NewServer()
	pb.RegisterLeaseServer(s, m)
	pb.RegisterKVServer(s, m)
	pb.RegisterClusterServer(s, m)
	pb.RegisterAuthServer(s, m)
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func ofDaemon(endpoint string) membership.LockOptions {
	return membership.LockOptions{Key: "etcdha/daemon/production/active", Endpoints: []string{endpoint},
		Who: "cp-1", TTL: time.Minute, Renewal: 500 * time.Millisecond}
}

// inMemory is reached without a network, so that the clock of a test can be fake.
const inMemory = "http://m1:2379"

// lockInMemory takes the lock of a member of cluster 1.
func lockInMemory(t *testing.T, m *member) (membership.Lock, error) {
	t.Helper()
	m.cluster.Store(1)
	l := bufconn.Listen(64 << 10)
	serve(t, m, l)
	connection, err := etcdclient.Config{}.Dial(inMemory,
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	client := connect(t, etcdclient.Config{})
	client.Use(inMemory, connection)
	return client.LockAt(t.Context(), ofDaemon(inMemory))
}

// awaitRenewals waits until the member has got at least that many renewals in all.
func (m *member) awaitRenewals(t *testing.T, want int64) {
	t.Helper()
	wait.Until(t, "the lock is renewed", func(context.Context) error {
		got := m.renewed.Load()
		return wait.That(got >= want, "%d renewals of %d", got, want)
	})
}

// whileLocked runs a test with a fake clock and a lock.
func whileLocked(t *testing.T, test func(*testing.T, *member, membership.Lock)) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{}
		lock, err := lockInMemory(t, m)
		if err != nil {
			t.Fatal(err)
		}
		test(t, m, lock)
	})
}

// The cluster is restored from a backup while somebody has the lock. The restored cluster has the
// same lease, and the holder could renew it. The lock still counts as lost.
func TestLockOfAClusterThatIsRestored(t *testing.T) {
	whileLocked(t, func(t *testing.T, m *member, lock membership.Lock) {
		m.awaitRenewals(t, 4)
		if err := lock.Held(0); err != nil {
			t.Errorf("before: %v", err)
		}
		m.cluster.Store(2)
		wait.Until(t, "the lock is lost", func(context.Context) error {
			return wait.That(lock.Held(0) != nil, "it is held after %d renewals", m.renewed.Load())
		})
		renewed := m.renewed.Load()
		if err := lock.Release(t.Context()); err != nil || m.renewed.Load() > renewed {
			t.Errorf("release: %v, after %d renewals of the lost lock", err, m.renewed.Load()-renewed)
		}
	})
}

// Renewals share a stream. When it ends, they continue on a new one.
func TestLockIsRenewedOnOneStream(t *testing.T) {
	whileLocked(t, func(t *testing.T, m *member, lock membership.Lock) {
		m.awaitRenewals(t, 4*perStream)
		if err := lock.Held(0); err != nil {
			t.Error(err)
		}
		if err := lock.Release(t.Context()); err != nil {
			t.Error(err)
		}
		if renewed, streams := m.renewed.Load(), m.streams.Load(); streams > 2*(renewed/perStream+1) {
			t.Errorf("%d streams for %d renewals", streams, renewed)
		}
	})
}

// The endpoint changes its cluster while a lock is taken there.
func TestLockOfTwoClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock, err := lockInMemory(t, &member{next: 2})
		if want := inMemory + ": the endpoint now belongs to a different cluster"; err == nil || err.Error() != want {
			t.Errorf("lock %v, %v; want %s", lock, err, want)
		}
	})
}

// After a failed renewal, the remaining time is used only for renewals.
func TestLockThatIsNotRenewed(t *testing.T) {
	whileLocked(t, func(t *testing.T, m *member, lock membership.Lock) {
		wait.Until(t, "the members are requested", func(context.Context) error {
			return wait.That(m.lists.Load() > 0, "not after %d renewals", m.renewed.Load())
		})
		m.deaf.Store(true)
		renewed := m.renewed.Load()
		m.awaitRenewals(t, renewed+2)
		lists := m.lists.Load()
		renewed = m.renewed.Load()
		m.awaitRenewals(t, renewed+4)
		if n := m.lists.Load(); n != lists {
			t.Errorf("members were listed %d times meanwhile", n-lists)
		}
		if err := lock.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// With a password, a connection begins with a login. A member that does not answer that
// takes no longer than any other request.
func TestLockWithALoginThatHangs(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serve(t, &member{}, l)
	endpoint := "http://" + l.Addr().String()
	client := connect(t, etcdclient.Config{User: "root", Password: "secret"})
	_, err = client.LockAt(t.Context(), ofDaemon(endpoint))
	if err == nil || !strings.HasPrefix(err.Error(), endpoint+": no answer in time") {
		t.Errorf("%v", err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := client.ConnWithin(ended, endpoint); err == nil || !strings.Contains(err.Error(), "context canceled") {
		t.Errorf("after the end: %v", err)
	}
}
