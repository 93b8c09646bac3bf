package check

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
)

// Cluster is the observed state of a cluster after a restore.
type Cluster struct {
	Members  *membership.Observation
	Status   *pb.StatusResponse // nil if no member has caught up
	endpoint string             // of the member that Status describes
	revision int64
	keys     int64
	leases   int
	Nodes    []Node
	NodesErr error
}

// loginTimeout is the minimum timeout for connecting to a member that is known to be up. It is generous because
// connecting includes the login, which is slow on a busy host.
const loginTimeout = 30 * time.Second

// ReadCluster reads the revision, the keys, the leases and the nodes of a cluster from a member that has caught up.
func ReadCluster(ctx context.Context, config etcdclient.Config, seen *membership.Observation) (*Cluster, error) {
	cluster := &Cluster{Members: seen}
	i := slices.IndexFunc(seen.Members, func(m membership.Member) bool { return m.CaughtUp })
	if i < 0 {
		return cluster, nil // compareVoters reports this problem
	}

	endpoint := seen.Members[i].Endpoint
	config.DialTimeout = max(config.DialTimeout, loginTimeout)
	client, err := config.Dial(endpoint)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, config.CommandTimeout)
	defer cancel()

	all, err := client.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return nil, etcdclient.Explain(endpoint, err)
	}
	leases, err := client.Leases(ctx)
	if err != nil {
		return nil, etcdclient.Explain(endpoint, err)
	}
	status, err := client.Status(ctx, endpoint)
	if err != nil {
		return nil, etcdclient.Explain(endpoint, err)
	}

	cluster.Status = (*pb.StatusResponse)(status)
	cluster.endpoint = endpoint
	cluster.revision = all.Header.Revision
	cluster.keys = all.Count
	cluster.leases = len(leases.Leases)
	cluster.Nodes, cluster.NodesErr = readNodes(ctx, client)
	return cluster, nil
}
