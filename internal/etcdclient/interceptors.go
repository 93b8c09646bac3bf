package etcdclient

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// withHeader adds a header to replies without one, such as the member list of etcd's
// grpc-proxy. The ids of cluster and member are then 0, which is never a valid id.
func withHeader(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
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

// ErrLoginNeedsQuorum is the error of a login with a password at a member that has no
// leader: etcd writes each login to its log. A client certificate needs no login.
var ErrLoginNeedsQuorum = errors.New("password logins require quorum")

// ErrLearnerLogin is the error of a login with a password at a learner. A token of a login at a voter is valid there; see
// [Config.Login].
var ErrLearnerLogin = errors.New("a learner does not accept logins")

// loginAtOnce makes a login fail at once and with the reason. By default, the client waits for a
// connection and the member for a leader, until the deadline.
func loginAtOnce(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method != pb.Auth_Authenticate_FullMethodName {
		return invoke(ctx, method, req, reply, conn, opts...)
	}
	err := invoke(clientv3.WithRequireLeader(ctx), method, req, reply, conn, append(opts, grpc.WaitForReady(false))...)
	switch said := rpctypes.Error(err); {
	case errors.Is(said, rpctypes.ErrNoLeader):
		return fmt.Errorf("%w: %w", ErrLoginNeedsQuorum, err)
	case errors.Is(said, rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)):
		return fmt.Errorf("%w: %w", ErrLearnerLogin, err)
	}
	return err
}
