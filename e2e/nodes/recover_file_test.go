//go:build linux

package nodes

import (
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
)

// A control plane has no store, only a file from etcdctl. A node that is cut off restores nothing. After the loss of all disks, the
// file brings the cluster back.
func TestRecoverWithOnlyAFile(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, lab.Kubeadm{})
	cp1, cp2, cp3 := c.node("cp1"), c.node("cp2"), c.node("cp3")
	cp3.eventually("kubectl create configmap kept")
	cp3.must("etcdctl --endpoints=" + stackedServer + asMember + " snapshot save backup.db")
	const line = "etcdha recover backup.db --yes" + anyLoss

	cp3.must("ip route add prohibit " + cp1.address + "; ip route add prohibit " + cp2.address)
	cp3.eventually("! etcdha endpoint health")
	cp1.eventually("kubectl --request-timeout=5s create configmap later")
	cp3.prints(line+" --gone cp1,cp2", 11, "the Kubernetes API is still serving")
	cp3.must("ip route flush type prohibit")

	atOnce("etcdha host stop etcd && rm -r /var/lib/etcd/member", cp1, cp2, cp3)
	cp3.prints(line, 0, "restored from backup.db", "which has all writes up to", "with 3 voters")
	cp1.eventually("kubectl get configmap kept")
	cp1.prints("kubectl get configmap later", 1, "not found")
}
