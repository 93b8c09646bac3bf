package membership

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/kubeobject"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestNodeThatDiesWhileItJoinsIsRemovedAsANode(t *testing.T) {
	o := &Observation{
		HasQuorum: true, Leader: 1,
		Members: []Member{
			{Listed: Listed{ID: 1, Name: "cp1"}, Status: &Status{Leader: 1}, CaughtUp: true},
			{Listed: Listed{ID: 2, Name: "cp2", Learner: true}},
		},
		nodes: []string{"cp1"}, changingNodes: []string{"cp2"},
	}
	expect.Contains(t, o.downRemedy(o.Member(2)), "etcdha member remove cp2 --ssh --control-plane --gone=cp2")
}

// nodeOfC is an etcd whose only key is the Node c. It has no key if value is empty.
type nodeOfC struct {
	pb.KVClient
	value string
}

func (kv nodeOfC) Range(_ context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
	if string(r.Key) != "/registry/minions/c" || kv.value == "" {
		return new(pb.RangeResponse), nil
	}
	return &pb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Value: []byte(kv.value)}}}, nil
}

// storedNode returns a Node with a label, as kube-apiserver stores it.
func storedNode(label string) string {
	node := corev1.Node{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{label: ""}}, Spec: corev1.NodeSpec{PodCIDR: "10.0.0.0/24"}}
	stored := runtime.Unknown{Raw: must.Get(node.Marshal())}
	return "k8s\x00" + string(must.Get(stored.Marshal()))
}

func TestLayoutOfAMemberWithoutAPod(t *testing.T) {
	controlPlane := storedNode(kubeobject.ControlPlaneRole)

	for name, c := range map[string]struct {
		pods   []string
		node   string
		isDown bool
		want   advice.Layout
	}{
		"down, with its pod":            {[]string{"a", "b", "c"}, controlPlane, true, advice.Nodes},
		"down, and its pod is gone":     {[]string{"a", "b"}, controlPlane, true, advice.Nodes},
		"down, on a host for etcd only": {[]string{"a", "b"}, "", true, advice.Hosts},
		"down, on a worker":             {[]string{"a", "b"}, storedNode("worker"), true, advice.Hosts},
		"down, with an encrypted Node":  {[]string{"a", "b"}, "k8s:enc:aescbc:v1:key:", true, advice.Hosts},
		"up, as a unit on a node":       {[]string{"a", "b"}, controlPlane, false, advice.Hosts},
		"down, and all are units":       {nil, controlPlane, true, advice.Hosts},
	} {
		o := &Observation{nodes: c.pods}
		for i, member := range []string{"a", "b", "c"} {
			m := Member{Listed: Listed{ID: quorum.ID(i + 1), Name: member, PeerURLs: []string{"https://" + member + ":2380"}}}
			if member != "c" || !c.isDown {
				m.Status = new(Status)
			}
			o.Members = append(o.Members, m)
		}

		o.findLostPods(t.Context(), nodeOfC{value: c.node})

		expect.Equal(t, name, o.layoutOf(&o.Members[2]), c.want)
	}
}

// This package may not import dbfile, so it repeats the key.
func TestBackupsAndMembersLookForTheSameNamespace(t *testing.T) {
	expect.Equal(t, "key of kube-system", kubeSystem, dbfile.KubeSystem)
}
