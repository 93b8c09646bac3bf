package check

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// The key prefixes under which kube-apiserver stores nodes and their leases. A kubelet renews its node's lease every 10 seconds.
const (
	nodesPrefix      = apiserver.DefaultEtcdPrefix + "/minions/"
	nodeLeasesPrefix = apiserver.DefaultEtcdPrefix + "/leases/kube-node-lease/"
)

// evictionTimeout is how long a node can be unreachable before Kubernetes evicts its Pods.
const evictionTimeout = 5 * time.Minute

// Node is a Kubernetes node and the time of its kubelet's last heartbeat.
type Node struct {
	name          string
	lastHeartbeat time.Time // zero if the node's lease was never renewed
}

func readNodes(ctx context.Context, client *clientv3.Client) ([]Node, error) {
	nodes, err := client.Get(ctx, nodesPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	leases, err := client.Get(ctx, nodeLeasesPrefix, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}

	lastHeartbeat := make(map[string]time.Time)
	for _, kv := range leases.Kvs {
		var lease coordinationv1.Lease
		if err := kubeobject.Decode(kv.Value, &lease); err != nil {
			return nil, fmt.Errorf("read %s: %w", kv.Key, err)
		}
		if lease.Spec.RenewTime != nil {
			lastHeartbeat[path.Base(string(kv.Key))] = lease.Spec.RenewTime.Time
		}
	}

	all := make([]Node, len(nodes.Kvs))
	for i, kv := range nodes.Kvs {
		name := path.Base(string(kv.Key))
		all[i] = Node{name, lastHeartbeat[name]}
	}
	return all, nil
}

// MissingNodes returns advice about the nodes whose kubelets have not reconnected, or an empty hint if no node is missing.
// If no kubelet has reconnected yet, it is too early to say which nodes are gone, and the advice is to run the given command
// again later.
func MissingNodes(nodes []Node, now time.Time, checkCommand advice.Command) advice.Hint {
	var names []string
	for _, n := range nodes {
		if now.Sub(n.lastHeartbeat) > evictionTimeout {
			names = append(names, text.Quote(n.name))
		}
	}

	switch len(names) {
	case 0:
		return advice.Hint{}
	case len(nodes):
		return advice.Hintf("no node has come back yet. After the kube-apiservers have run for 5 minutes, "+
			"check which nodes are missing:\n    %s", checkCommand)
	}
	return advice.Hintf("%d of %d nodes have not come back. Start their kubelets, or, if they are gone for good:\n    %s",
		len(names), len(nodes), advice.Command("kubectl delete node "+strings.Join(names, " ")))
}
