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
	cp3.prints(line, 0, "restored from backup.db", "Writes after ", " UTC (revision ", "with 3 voters")
	cp1.eventually("kubectl get configmap kept")
	cp1.prints("kubectl get configmap later", 1, "not found")
}

// The disk of etcd is lost while kube-apiserver keeps running, and writes into the empty etcd that the node has bootstrapped. No line
// of etcdha takes that etcd for the cluster.
func TestRecoverAfterAnEmptyStart(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1 := c.node("cp1")
	const save, apiServer = "etcdha snapshot save --store=" + store, "pgrep -f '^kube-apiserver '"
	cp1.must("kubectl create configmap kept; " + save + "; etcdctl --endpoints=" + stackedServer + asMember + " snapshot save backup.db")
	before := cp1.must(apiServer)
	cp1.must(`etcdha host stop etcd; rm -r /var/lib/etcd/member
sed -i 's/^    - etcd$/&\n    - --initial-cluster-token=again/' /etc/kubernetes/etcd.yaml; ` + startEmpty)
	cp1.write("later.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: later}}")
	cp1.eventually("kubectl --server=https://cp1:6443 --request-timeout=10s create --validate=false -f later.yaml || true\n" +
		"etcdctl --endpoints=" + stackedServer + asMember + " get /registry/namespaces/later --keys-only | grep later")
	if now := cp1.must(apiServer); now != before {
		t.Fatalf("kube-apiserver was process %s, and is %s", before, now)
	}

	cp1.prints("etcdha member status --store="+store, 0, "has lost its data")
	cp1.prints(save, 0, "SUSPICIOUS", "next  etcdha recover")
	cp1.prints("etcdha recover backup.db --yes"+anyLoss, 11, "has lost its data", "--replace ")
	replace := find(t, ` --replace \w+`, cp1.prints(recoverLine+anyLoss, 11))
	cp1.recovers(replace, "Left to do:", ". The old data")
	c.isWhole([]*node{cp1}, "kept")
	cp1.prints("kubectl get namespace later", 1, "not found")
}
