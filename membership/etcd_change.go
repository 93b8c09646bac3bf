package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/quorum"
)

var (
	changeRoleHint = advice.Prose("membership changes require etcd's root role")
	defragRoleHint = advice.Prose("defragmentation requires etcd's root role")
)

// Change implements [Changer]. It sends the request at most once, because etcd's client only retries requests that
// never left this host. The configured command timeout applies.
func (c *EtcdClient) Change(ctx context.Context, endpoint string, step Step) error {
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()

	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return err
	}

	return c.explain(ctx, endpoint, sendChange(ctx, conn, step), changeRoleHint)
}

func sendChange(ctx context.Context, conn *grpc.ClientConn, step Step) (err error) {
	cluster := pb.NewClusterClient(conn)
	id := uint64(step.ID)

	switch step.Kind {
	case quorum.AddLearner:
		_, err = cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: step.PeerURLs, IsLearner: true})
	case quorum.Promote:
		_, err = cluster.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: id})
	case quorum.Remove:
		_, err = cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
	case quorum.Update:
		_, err = cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: id, PeerURLs: step.PeerURLs})
	case quorum.MoveLeader:
		_, err = pb.NewMaintenanceClient(conn).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: id})
	default:
		err = fmt.Errorf("step %s is not a membership change", step.Kind)
	}
	return err
}

// withCommandTimeout applies the configured command timeout, if any, to ctx.
func (c *EtcdClient) withCommandTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if c.config.CommandTimeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, c.config.CommandTimeout)
}

// Defragment implements [Changer]. It sets no timeout, because the member keeps defragmenting even if the request is canceled.
func (c *EtcdClient) Defragment(ctx context.Context, endpoint string) error {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return err
	}

	_, err = pb.NewMaintenanceClient(conn).Defragment(ctx, &pb.DefragmentRequest{})
	return c.explain(ctx, endpoint, err, defragRoleHint)
}

// Commit implements [Changer]. etcd has no request for a commit, but it commits before it hashes the whole db. Unlike
// a write, that request works during a NOSPACE alarm.
func (c *EtcdClient) Commit(ctx context.Context, endpoint string) error {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	_, err = pb.NewMaintenanceClient(conn).Hash(ctx, &pb.HashRequest{})
	return c.explain(ctx, endpoint, err, defragRoleHint)
}

// commitTimeout is long enough to hash a db of etcd's largest recommended size, 8 GiB, at 30 MiB a second.
const commitTimeout = 5 * time.Minute

// Disarm implements [Changer].
func (c *EtcdClient) Disarm(ctx context.Context, endpoint string, alarm Alarm) error {
	ctx, cancel := c.withCommandTimeout(ctx)
	defer cancel()

	kind, ok := pb.AlarmType_value[string(alarm.Type)]
	if !ok {
		return fmt.Errorf("unknown alarm %s", alarm.Type)
	}

	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return err
	}

	_, err = pb.NewMaintenanceClient(conn).Alarm(ctx, &pb.AlarmRequest{
		Action:   pb.AlarmRequest_DEACTIVATE,
		MemberID: uint64(alarm.MemberID),
		Alarm:    pb.AlarmType(kind),
	})
	return c.explain(ctx, endpoint, err, advice.Prose("disarming an alarm requires etcd's root role"))
}

// refusals maps the errors of the etcd server to this package's sentinel errors.
var refusals = []struct{ server, ours error }{
	{rpctypes.ErrUnhealthy, ErrUnhealthy},
	{rpctypes.ErrMemberNotEnoughStarted, ErrNotStarted},
	{rpctypes.ErrMemberNotFound, ErrNotFound},
	{rpctypes.ErrMemberExist, ErrExists},
	{rpctypes.ErrPeerURLExist, ErrExists},
	{rpctypes.ErrMemberNotLearner, ErrNotLearner},
	{rpctypes.ErrMemberLearnerNotReady, ErrNotReady},
	{rpctypes.ErrTooManyLearners, ErrLearners},
	{rpctypes.ErrNotLeader, ErrNotLeader},
	{rpctypes.ErrNoSpace, ErrAlarmed},
	{rpctypes.ErrCorrupt, ErrAlarmed},
}

var errPermissionDenied = errors.New("permission denied for this etcd user")

// explain turns the error of a failed request into a short error for the user. If etcd refused the request, the result
// wraps the matching sentinel error. If permission was denied, the error gets the text in the role argument as a hint for
// the user.
func (c *EtcdClient) explain(ctx context.Context, endpoint string, err error, role advice.Hint) error {
	if err == nil {
		return nil
	}

	serverErr := rpctypes.Error(err)
	for _, r := range refusals {
		if errors.Is(serverErr, r.server) {
			return fmt.Errorf("%s: %w", endpoint, r.ours)
		}
	}

	if errors.Is(serverErr, rpctypes.ErrPermissionDenied) && !role.IsZero() {
		return fail.WithHint(fmt.Errorf("%s: %w", endpoint, errPermissionDenied), "%s", role)
	}

	return c.config.Diagnose(ctx, endpoint, err)
}
