package check

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// Keys of kube-apiserver, below its prefix. A kubelet renews the lease of its node every 10 seconds.
const (
	nodesPrefix      = apiserver.DefaultEtcdPrefix + "/minions/"
	nodeLeasesPrefix = apiserver.DefaultEtcdPrefix + "/leases/kube-node-lease/"
)

// nodeSilence is the time after which Kubernetes evicts the Pods of a node.
const nodeSilence = 5 * time.Minute

// Node is a node, and when its kubelet was last heard.
type Node struct {
	name  string
	heard time.Time // zero: never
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
	heard := make(map[string]time.Time)
	for _, kv := range leases.Kvs {
		var lease coordinationv1.Lease
		if err := kubeobject.Decode(kv.Value, &lease); err != nil {
			return nil, fmt.Errorf("read %s: %w", kv.Key, err)
		}
		if lease.Spec.RenewTime != nil {
			heard[path.Base(string(kv.Key))] = lease.Spec.RenewTime.Time
		}
	}
	all := make([]Node, len(nodes.Kvs))
	for i, kv := range nodes.Kvs {
		name := path.Base(string(kv.Key))
		all[i] = Node{name, heard[name]}
	}
	return all, nil
}

// MissingNodes says what to do about nodes whose kubelets have not come back; "" if all have. Before the first one has, nothing
// shows which are gone; again is the command that does so later.
func MissingNodes(nodes []Node, now time.Time, again string) string {
	var names []string
	for _, n := range nodes {
		if now.Sub(n.heard) > nodeSilence {
			names = append(names, text.Quote(n.name))
		}
	}
	switch len(names) {
	case 0:
		return ""
	case len(nodes):
		return "no node has come back yet. After the kube-apiservers have run for 5 minutes, check which nodes are missing:\n    " + again
	}
	return fmt.Sprintf("%d of %d nodes have not come back. Start their kubelets, or, if they are gone for good:\n    kubectl delete node %s", len(names), len(nodes), strings.Join(names, " "))
}
