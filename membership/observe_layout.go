package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
)

// stackedPods is the key prefix of the mirror pods of kubeadm's stacked etcd. The rest of each key is the node name.
const stackedPods = "/registry/pods/kube-system/etcd-"

// nodeObjects is the key prefix of the Nodes.
const nodeObjects = "/registry/minions/"

// kubeSystem is the key of a namespace that every Kubernetes cluster has.
const kubeSystem = "/registry/namespaces/kube-system"

// keyReader is a [Reader] that can also read keys. Only the client of a real cluster implements it.
type keyReader interface {
	keys(ctx context.Context, endpoint string) (pb.KVClient, error)
}

func (c *EtcdClient) keys(ctx context.Context, endpoint string) (pb.KVClient, error) {
	conn, err := c.ConnWithin(ctx, endpoint)
	return pb.NewKVClient(conn), err
}

// readKeys reads keys from etcd and adds to the observation the work that the lock holders have announced, the nodes that have
// or have lost a stacked etcd pod, and the nodes that are being added or removed.
func (l *observer) readKeys(ctx context.Context, o *Observation) {
	r, isReal := l.reader.(keyReader)
	m := o.member(o.Leader)
	if !isReal || m == nil || m.Status == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, l.options.Timeout)
	defer cancel()

	kv, err := r.keys(ctx, m.Endpoint)
	if err != nil {
		return
	}

	o.intent, o.IsRollingOut = readIntent(ctx, kv, l.options.Now())

	// Ignore errors, because the etcd user may lack read permission.
	pods, _ := kv.Range(ctx, &pb.RangeRequest{
		Key: []byte(stackedPods), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(stackedPods)), KeysOnly: true, Serializable: true, Limit: 1000,
	})
	for _, pod := range pods.GetKvs() {
		o.nodes = append(o.nodes, strings.TrimPrefix(string(pod.Key), stackedPods))
	}

	o.changingNodes = readChangingNodes(ctx, kv, o.ClusterID)
	o.findLostPods(ctx, kv)
}

// findLostPods marks the members that are down on a control-plane node of a stacked cluster, and for which Kubernetes lists no pod.
func (o *Observation) findLostPods(ctx context.Context, kv pb.KVClient) {
	if o.Layout() != advice.Nodes {
		return
	}

	for _, m := range o.Listed() {
		m.hasLostItsPod = m.Status == nil && !o.isNode(m.Name) && isControlPlaneNode(ctx, kv, m.Name)
	}
}

// isControlPlaneNode reports whether Kubernetes is known to have a Node with this name and the control-plane label.
func isControlPlaneNode(ctx context.Context, kv pb.KVClient, name string) bool {
	found, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(nodeObjects + name), Serializable: true})
	if err != nil || len(found.Kvs) == 0 {
		return false
	}

	var node metav1.PartialObjectMetadata
	err = kubeobject.Decode(found.Kvs[0].Value, &node)
	return err == nil && metav1.HasLabel(node.ObjectMeta, kubeobject.ControlPlaneRole)
}

// servesKubernetes reports whether etcd is known to hold the objects of Kubernetes. It needs no quorum.
func (l *observer) servesKubernetes(ctx context.Context, o *Observation) bool {
	if earlier := l.options.Earlier; earlier != nil && earlier.servesKubernetes {
		return true
	}

	r, isReal := l.reader.(keyReader)
	answering := o.filter(func(m *Member) bool { return m.Status != nil && !m.Learner })
	if !isReal || len(answering) == 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, l.options.Timeout)
	defer cancel()

	kv, err := r.keys(ctx, cmp.Or(o.member(o.Leader), answering[0]).Endpoint)
	if err != nil {
		return false
	}

	// Ignore the error, because the etcd user may lack read permission.
	found, _ := kv.Range(ctx, &pb.RangeRequest{Key: []byte(kubeSystem), CountOnly: true, Serializable: true})
	return found.GetCount() > 0
}

// readChangingNodes returns the names of the control-plane nodes that an unfinished change adds or removes.
func readChangingNodes(ctx context.Context, kv pb.KVClient, clusterID uint64) (names []string) {
	found, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte(RolloutKey), Serializable: true})
	if err != nil || len(found.Kvs) == 0 {
		return nil
	}

	var change struct {
		ClusterID            uint64 `json:"clusterID,string"`
		Arrivals, Departures []struct {
			Name   string
			IsNode bool `json:"controlPlane"`
		}
	}
	err = json.Unmarshal(found.Kvs[0].Value, &change)
	if err != nil || change.ClusterID != clusterID {
		return nil
	}

	for _, place := range slices.Concat(change.Arrivals, change.Departures) {
		if place.IsNode {
			names = append(names, place.Name)
		}
	}
	return names
}

// findDownHere marks the members of this host that do not answer. A loopback URL does not count, because it means the same on
// every host.
func (l *observer) findDownHere(ctx context.Context, o *Observation) {
	if l.options.LeadsHere == nil {
		return
	}

	isHere := func(url string) bool { return !etcdclient.OnLoopback(url) && l.options.LeadsHere(ctx, url) }
	for _, m := range o.Listed() {
		m.isDownHere = m.Status == nil && slices.ContainsFunc(m.PeerURLs, isHere)
	}
}

// isNode reports whether the named member runs on a control-plane node. It looks for the node's etcd pod in Kubernetes. A
// node that is still joining has no such pod yet, so isNode also accepts the nodes that etcdha is currently adding or
// removing.
func (o *Observation) isNode(name string) bool {
	return o.HasStackedPod(name) || slices.Contains(o.changingNodes, name)
}

// HasStackedPod reports whether Kubernetes lists the pod of an etcd on a node. The pod stays while the node is off. It goes when the
// Node is deleted, or when kubelet no longer finds the manifest.
func (o *Observation) HasStackedPod(node string) bool { return slices.Contains(o.nodes, node) }

// Layout returns how the members are deployed. The layout determines which commands are advised for membership changes.
func (o *Observation) Layout() advice.Layout {
	var hosts []string
	for _, m := range o.Listed() {
		hosts = append(hosts, append(etcdclient.Hosts(m.PeerURLs...), "")[0])
	}

	isLocal := len(hosts) > 1 && slices.ContainsFunc(hosts, ipaddress.IsLoopback)
	slices.Sort(hosts)
	sharesHost := len(slices.Compact(hosts)) < len(o.Listed())

	switch {
	case o.has(func(m *Member) bool { return o.isNode(m.Name) }):
		return advice.Nodes
	case isLocal, sharesHost, o.commands.InPods():
		return advice.ByHand
	}
	return advice.Hosts
}

// layoutOf returns how a member is deployed. During a migration to an external etcd, only some members are stacked.
//
// A member that never started gets [advice.ByHand]. Those commands do not use ssh, and the member's host may not exist.
func (o *Observation) layoutOf(m *Member) advice.Layout {
	switch layout := o.Layout(); {
	case m.Name == "":
		return advice.ByHand
	case layout != advice.Nodes, o.isNode(m.Name), m.hasLostItsPod:
		return layout
	}
	return advice.Hosts
}
