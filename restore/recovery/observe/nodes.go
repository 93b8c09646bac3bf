package observe

import (
	"cmp"
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/recovery"
)

// nodesPage is the number of Nodes read per request. It limits memory use in a large cluster.
const nodesPage = 200

// Nodes reads the Kubernetes Nodes from this host's member. login holds the configured etcd user and certificates, or is nil.
func Nodes(ctx context.Context, login *etcdclient.Config) (nodes []recovery.Node, _ error) {
	all := clientsOf(clientOf(etcdflags.OfHost("/"), host.FindAPIServer()), login)
	readErr := errors.New("etcd does not serve")
	err := all.withQuorum(ctx, all[0].Endpoints[0], func(ctx context.Context, client *clientv3.Client, _ *recovery.State) {
		nodes, readErr = readNodes(ctx, client)
	})
	return nodes, cmp.Or(err, readErr)
}

func readNodes(ctx context.Context, client clientv3.KV) (all []recovery.Node, _ error) {
	const prefix = registry + "minions/"
	for from, more := prefix, true; more; {
		page, err := client.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix)), clientv3.WithLimit(nodesPage))
		if err != nil {
			return nil, err
		}
		more = page.More

		for _, kv := range page.Kvs {
			from = string(kv.Key) + "\x00"
			var node corev1.Node
			if err := kubeobject.Decode(kv.Value, &node); err != nil {
				return nil, err
			}

			if _, isMarked := node.Labels[host.ControlPlaneRole]; !isMarked {
				all = append(all, recovery.Node{Name: node.Name, IsWorker: true})
				continue
			}

			n, err := describeNode(ctx, client, &node)
			if err != nil {
				return nil, err
			}
			all = append(all, n)
		}
	}
	return all, nil
}

func describeNode(ctx context.Context, client clientv3.KV, node *corev1.Node) (recovery.Node, error) {
	n := recovery.Node{Name: node.Name}
	for _, a := range node.Status.Addresses {
		n.Addresses = append(n.Addresses, a.Address)
	}

	found, err := client.Get(ctx, registry+"leases/kube-node-lease/"+node.Name)
	if err != nil || len(found.Kvs) == 0 {
		return n, err
	}

	var lease coordinationv1.Lease
	err = kubeobject.Decode(found.Kvs[0].Value, &lease)
	if lease.Spec.RenewTime != nil {
		n.Heard = lease.Spec.RenewTime.Time
	}
	return n, err
}
