//go:build linux

package nodes

import "testing"

// kubelet registers a missing Node without the label and the taint of the control plane. A recovery adds them, so that no workload
// is scheduled there.
func TestRecoverJustAfterANewNode(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, cp2 := c.bootWithPatches("cp1"), c.boot("cp2")
	c.init(cp1)
	c.protect(cp1)
	cp1.must("etcdctl --endpoints=" + stackedServer + asMember + " snapshot save before.db")
	cp1.must("etcdha member add cp2 --ssh --control-plane")

	// The new node loses its files and its Node, and is set up again.
	cp1.eventually("kubectl delete node cp2 --ignore-not-found")
	cp2.must(`etcdha host stop apiserver etcd; systemctl stop kubelet
rm -r /var/lib/etcd/member /etc/kubernetes/{pki,*.conf,*.yaml} /var/lib/kubelet/{pki,config.yaml}`)
	cp1.prints("etcdha recover --yes"+anyLoss, 0, "cp2: write the certificates", "with 2 voters")
	cp1.lists(markedNodes, "cp1", "cp2")

	// The file is older than the node.
	loseData(cp1, cp2)
	cp1.prints("etcdha recover before.db --yes"+anyLoss, 0, "has joined", "with 2 voters")
	cp1.lists(markedNodes, "cp1", "cp2")
}
