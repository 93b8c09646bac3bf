package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/silence"
)

// withHeader adds an empty header to replies that lack one, such as the member list from etcd's grpc-proxy. The cluster ID
// and member ID in that header are 0, which is never a valid ID.
func withHeader(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if err := invoke(ctx, method, req, reply, conn, opts...); err != nil {
		return err
	}

	if m, ok := reply.(proto.Message); ok {
		r := m.ProtoReflect()
		if header := r.Descriptor().Fields().ByName("header"); header != nil {
			r.Mutable(header)
		}
	}
	return nil
}

// ErrLoginNeedsQuorum means that a password login failed because the member has no leader. etcd writes each login to the
// raft log. A client certificate works without a login.
var ErrLoginNeedsQuorum = errors.New("password logins require quorum")

// ErrLearnerLogin means that a password login failed because the member is a learner. A learner does accept a token from a
// login at a voter; see [Config.Login].
var ErrLearnerLogin = errors.New("a learner does not accept logins")

// failLoginFast makes a login fail immediately, with a clear error, if the member is unreachable or has no leader. By
// default, the login would wait until its deadline.
func failLoginFast(
	ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
) error {
	if method != pb.Auth_Authenticate_FullMethodName {
		return invoke(ctx, method, req, reply, conn, opts...)
	}

	err := invoke(clientv3.WithRequireLeader(ctx), method, req, reply, conn, append(opts, grpc.WaitForReady(false))...)
	switch {
	case errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader):
		return fmt.Errorf("%w: %w", ErrLoginNeedsQuorum, err)
	case isLearnerRefusal(err):
		return fmt.Errorf("%w: %w", ErrLearnerLogin, err)
	}
	return err
}

// shareWait makes the requests of a command share one timeout for connecting to an endpoint; see [silence.Policy].
func shareWait(endpoint string, timeout time.Duration) grpc.UnaryClientInterceptor {
	return func(
		ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if isWaitUsedUp(ctx, endpoint, timeout, conn) {
			return context.DeadlineExceeded
		}
		return invoke(ctx, method, req, reply, conn, opts...)
	}
}

// isWaitUsedUp waits for a connection. It reports whether that wait has ended before ctx, because of earlier waits.
func isWaitUsedUp(ctx context.Context, endpoint string, timeout time.Duration, conn *grpc.ClientConn) bool {
	memory := silence.Of(ctx).Members
	if memory == nil {
		return false
	}
	limit, isLimited := memory.Left(ctx)
	if !isLimited {
		return false
	}

	// A short request, such as a login, must not use up the whole wait for a slow member.
	limit = max(limit, timeout)

	err := memory.Await(ctx, hostOf(endpoint), limit, func(ctx context.Context) error { return awaitConnection(ctx, conn) })
	return IsTimeout(err) && ctx.Err() == nil
}

// errNotConnected means that an attempt to connect has failed. The next request returns the reason.
var errNotConnected = errors.New("not connected")

// awaitConnection waits until a connection is ready, or has failed.
func awaitConnection(ctx context.Context, conn *grpc.ClientConn) error {
	for {
		state := conn.GetState()
		switch state {
		case connectivity.Ready:
			return nil
		case connectivity.TransientFailure, connectivity.Shutdown:
			return errNotConnected
		case connectivity.Idle:
			conn.Connect()
		}

		if !conn.WaitForStateChange(ctx, state) {
			return ctx.Err()
		}
	}
}
