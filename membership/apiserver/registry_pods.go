package apiserver

import (
	"context"
	"math"
	"net"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// podsPrefix is the key prefix of the apiservers' pods. For each running static pod, kubelet creates a mirror pod. With
// kubeadm, the apiserver's mirror pod is named kube-apiserver-NODE.
const podsPrefix = "pods/kube-system/kube-apiserver-"

// nodesPrefix is the key prefix of Node objects.
const nodesPrefix = "minions/"

// addPods derives a report from each apiserver's pod, and adds it to the endpoints. Normally, the apiserver's host stores
// such a report in etcd itself. The pod is used only in these cases:
//   - The host has no report, or only a report from another cluster.
//   - The host has no agent, and the pod has the same server list as the host's last report.
//
// In all other cases, the server list may be changing. Only the host's report then proves that the apiserver is ready with the
// list.
//
// Errors are ignored, because the etcd user may lack permission to read pods. Each host must then write its own report.
func (r *EtcdRegistry) addPods(ctx context.Context, endpoints []Endpoint) {
	pods := r.pods(ctx)

	r.mu.Lock()
	m := &Membership{ClusterID: r.cluster, Members: membersOf(r.members)}
	r.mu.Unlock()

	for _, kv := range pods {
		report, port := podReport(kv, m)
		for i := range endpoints {
			e := &endpoints[i]
			otherPort := e.Port != 0 && strconv.Itoa(e.Port) != port
			if report == nil || !(Endpoint{Report: report}).Called(e.Address) || otherPort {
				continue
			}

			switch last := e.Report; {
			case last == nil:
				e.Report = report
			case last.ClusterID != m.ClusterID, !last.Agent && SameServers(last.Servers, report.Servers):
				e.pod = report
			}
		}
	}
}

func (r *EtcdRegistry) pods(ctx context.Context) (pods []*mvccpb.KeyValue) {
	_ = r.do(ctx, func(ctx context.Context, kv clientv3.KV) error {
		found, err := kv.Get(ctx, r.prefix+podsPrefix, clientv3.WithPrefix())
		if err == nil {
			pods = found.Kvs
		}
		return err
	})
	return pods
}

// PodHosts returns the addresses of the nodes that have an apiserver pod. It skips pods that cannot be read. Unlike
// [EtcdRegistry.Endpoints], it includes apiservers that cannot connect to etcd.
func (r *EtcdRegistry) PodHosts(ctx context.Context) (addresses []string) {
	for _, kv := range r.pods(ctx) {
		var pod corev1.Pod
		isMirror := kubeobject.Decode(kv.Value, &pod) == nil && pod.Name == "kube-apiserver-"+pod.Spec.NodeName
		if isMirror && pod.Status.HostIP != "" && !r.isNodeDeleted(ctx, pod.Spec.NodeName) {
			addresses = append(addresses, pod.Status.HostIP)
		}
	}
	return addresses
}

// isNodeDeleted reports whether a Node is known to be deleted. A deleted Node's pods remain for about a minute.
func (r *EtcdRegistry) isNodeDeleted(ctx context.Context, name string) (isDeleted bool) {
	// Ignore the error, because the etcd user may lack permission to read Nodes.
	_ = r.do(ctx, func(ctx context.Context, kv clientv3.KV) error {
		found, err := kv.Get(ctx, r.prefix+nodesPrefix+name, clientv3.WithCountOnly())
		isDeleted = err == nil && found.Count == 0
		return err
	})
	return isDeleted
}

func membersOf(list []*pb.Member) []Member {
	var members []Member
	for _, m := range list {
		members = append(members, Member{ID: m.ID, Name: m.Name, ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	return members
}

// podReport derives a report from an apiserver's pod, and also returns the apiserver's port. The report is nil if the
// pod's etcd servers cannot be matched to members.
func podReport(kv *mvccpb.KeyValue, m *Membership) (report *Report, port string) {
	var pod corev1.Pod
	if err := kubeobject.Decode(kv.Value, &pod); err != nil || len(pod.Spec.Containers) == 0 {
		return nil, ""
	}

	f := &etcdservers.File{Args: append(pod.Spec.Containers[0].Command, pod.Spec.Containers[0].Args...)}
	list, _ := f.Value(etcdservers.FlagName)
	f.Servers = etcdservers.Split(list)

	addresses := []string{pod.Status.HostIP}
	if advertised, ok := f.Value("--advertise-address"); ok {
		addresses = append(addresses, advertised)
	}

	r, err := NewReport(f, m, Wish{Current: f.Servers, Members: m.Members, Addresses: addresses}, addresses)
	if err != nil || len(r.Members) == 0 {
		return nil, ""
	}

	r.Host = pod.Spec.NodeName
	r.Revision = math.MaxInt64 // the pod shows the current state, so it is newer than any withdrawal
	_, port, _ = net.SplitHostPort(OwnAddress(f))
	return &r, port
}
