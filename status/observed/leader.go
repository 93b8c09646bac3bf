package observed

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Connector opens connections to etcd and closes them itself. [membership.EtcdClient] implements it.
type Connector interface {
	ConnWithin(ctx context.Context, endpoint string) (*grpc.ClientConn, error)
}

// readFromLeader reads keys from the leader. It returns nil without a quorum, and after any error.
func readFromLeader(ctx context.Context, client Connector, o *membership.Observation, r *pb.RangeRequest) *pb.RangeResponse {
	leader := o.Member(o.Leader)
	if leader == nil || !o.HasQuorum {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, membership.AnswerTimeout)
	defer cancel()

	conn, err := client.ConnWithin(ctx, leader.Endpoint)
	if err != nil {
		return nil
	}
	found, _ := pb.NewKVClient(conn).Range(ctx, r) // callers treat a nil response as unknown
	return found
}

// LacksKubeSystem reports whether the cluster is known to lack the kube-system namespace.
func LacksKubeSystem(ctx context.Context, client Connector, o *membership.Observation) bool {
	found := readFromLeader(ctx, client, o, &pb.RangeRequest{Key: []byte(dbfile.KubeSystem), CountOnly: true})
	return found != nil && found.Count == 0
}
