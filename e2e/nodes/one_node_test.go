//go:build linux

package nodes

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pasted"
)

// noCluster is what a guarded etcd logs on an empty disk.
const noCluster = "could not retrieve cluster information"

// The only node of a cluster comes back in each state in which a disaster leaves its kubelet.
func TestOneNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1 := c.node("cp1")
	all := []*node{cp1}
	c.deploy()
	cp1.must("kubectl create configmap kept; etcdha snapshot save --store=" + store)

	c.logf("kubelet is stopped, the data are lost, and a Pod runs an etcd of its own")
	cp1.must(`kubectl run etcd --namespace=kube-system --overrides='{"spec": {"tolerations": [{"operator": "Exists"}]}}' \
  --image="$(sed -n 's/.*image: //p' /etc/kubernetes/manifests/etcd.yaml)" --command -- etcd --data-dir=/tmp/own
kubectl wait --namespace=kube-system --for=condition=Ready pod/etcd --timeout=5m
etcdha snapshot save --store=` + store)
	const other = "pgrep -fx 'etcd --data-dir=/tmp/own'"
	before := cp1.must(other)
	cp1.must("systemctl stop kubelet; rm -r /var/lib/etcd/member; kill -9 $(" + processOf("etcd-cp1") + ")")
	cp1.recovers("", "No host has the cluster's data")
	c.isWhole(all, "kept")
	if after := cp1.must(other); after != before {
		t.Errorf("the etcd of the Pod was process %s, and is %s", before, after)
	}
	// The load balancer has to notice that the apiserver is back.
	cp1.eventually("kubectl delete --namespace=kube-system pod/etcd --wait=false --ignore-not-found")

	c.logf("the guard is taken back if etcd does not start, and otherwise ends when the API is back")
	guardIsTakenBack(cp1)
	c.isWhole(all, "kept")
	cp1.prints("etcdha member guard --yes", 0, "kube-apiserver on this host uses only this etcd", "done: ")
	cp1.must("kubectl --server=https://" + cp1.address + ":6443 get --raw /readyz")
	cp1.isGuardedHost()
	config := cp1.eventually("kubectl -n kube-system get configmap kubeadm-config -o jsonpath={.data.ClusterConfiguration}")
	if strings.Count(config, ": existing\n") != 1 {
		t.Errorf("kubeadm's configuration in the cluster:\n%s", config)
	}

	c.logf("nothing is ended that could not start again")
	etcd := cp1.must(processOf("etcd-cp1"))
	const scheduler, dropIn = "/etc/kubernetes/manifests/kube-scheduler.yaml", "/etc/systemd/system/kubelet.service.d/fails.conf"
	cp1.must("cp " + scheduler + " good.yaml; echo ' : [' >>" + scheduler)
	cp1.prints("etcdha host restart etcd apiserver", 11, scheduler+" is not a valid manifest")
	cp1.write(dropIn, "[Service]\nExecStart=\nExecStart=/bin/false\n")
	cp1.must("cp good.yaml " + scheduler + "; systemctl daemon-reload")
	cp1.prints("etcdha host restart etcd", 11, "kubelet is failing to start")
	if now := cp1.must("rm " + dropIn + "; systemctl daemon-reload; systemctl restart kubelet; " + processOf("etcd-cp1")); now != etcd {
		t.Errorf("etcd was process %s, and is %s", etcd, now)
	}

	c.logf("what was stopped stays stopped after a power cut")
	cp1.must("kubectl create configmap later; cp /etc/kubernetes/manifests/etcd.yaml{,.bak}")
	cp1.prints("etcdha host stop etcd apiserver", 11,
		"an extra manifest defines the etcd pod, and kubelet may run the pod from that file: /etc/kubernetes/manifests/etcd.yaml.bak")
	cp1.must("rm /etc/kubernetes/manifests/etcd.yaml.bak")
	twice := cp1.start("etcdha host stop etcd apiserver")
	cp1.must("etcdha host stop etcd apiserver; flock -n /var/lib/etcd/member/snap/db true")
	expect.NoError(t, twice.wait().err())
	c.cutPower(all)
	c.until("kubelet has read its manifests", func() error { return cp1.run("journalctl -b -u kubelet | grep -q 'main sync loop'").err() })
	cp1.must("flock -n /var/lib/etcd/member/snap/db true; ! ls /etc/kubernetes/manifests/*.yaml")
	cp1.recovers("", "the data is intact on 1 of 1 member")
	c.isWhole(all, "kept", "later")
	c.serves()

	c.logf("manifests are deleted while their containers run")
	cp1.must("systemctl stop kubelet; rm /etc/kubernetes/manifests/{etcd,kube-apiserver}.yaml; etcdha host stop etcd apiserver")
	cp1.recovers("", "the data is intact on 1 of 1 member", "cp1: write the manifest of etcd")
	c.isWhole(all, "kept", "later")

	c.logf("a power cut damages the db: the lines of salvage.md bring back every write, and so does recover")
	lines := blocks(t, "salvage.md", "One member")
	cp1.cutPowerInACommit()
	cp1.prints(pasted.Script(lines[0], lines[1]), 0, "invalid database", "Every acknowledged write can be recovered")
	c.isWhole(all, "kept", "later")
	cp1.must("kubectl --server=https://cp1:6443 create configmap last")
	cp1.cutPowerInACommit()
	cp1.prints(recoverLine, 0, "a salvage recovers every acknowledged write")
	c.isWhole(all, "kept", "later", "last")

	c.logf("the disk is lost in a power cut, and etcd is in its back-off")
	cp1.must("etcdha snapshot save --store=" + store)
	c.cutPower(all, cp1)
	cp1.etcdHasEnded(noCluster)
	cp1.prints("etcdha host start etcd", 1, "etcd ends after each start", noCluster)
	cp1.prints("etcdha host log etcd", 0, noCluster)
	cp1.must("sed -i 's/ image: .*/&-missing/' " + scheduler)
	cp1.prints(recoverLine+anyLoss, 1, "get the image ", "pull or import that image")
	cp1.must("sed -i 's/-missing$//' " + scheduler)
	cp1.recovers("", "No host has the cluster's data")
	c.isWhole(all, "kept", "later")
	cp1.isGuardedHost()
	c.serves()

	c.logf("kubeadm has reset the node, and the backup has the keys of the cluster")
	cp1.must(`age-keygen -o key.txt; etcdha snapshot save --encrypt-to="$(age-keygen -y key.txt)" --store=` + store)
	cp1.must("kubeadm reset --force")
	c.cutPower(all)
	cp1.recovers("--identity=key.txt", "cp1: write the certificates", "No backup of the restored cluster was taken", "save --encrypt-to KEY")
	c.isWhole(all, "kept", "later")
	c.canUpgrade(cp1)
}

// processOf returns a line that prints the id of the process in a static pod.
func processOf(pod string) string {
	return `ctr -n k8s.io tasks ls | grep RUNNING | grep -F "$(ctr -n k8s.io containers ls -q 'labels."io.kubernetes.pod.name"==` + pod +
		`,labels."io.cri-containerd.kind"==container')" | awk '{print $2}'`
}

// guardIsTakenBack guards a node whose etcd does not start again, because a part of its log is missing. The old manifest comes back.
func guardIsTakenBack(n *node) {
	const (
		manifest = "/etc/kubernetes/manifests/etcd.yaml"
		stray    = "/var/lib/etcd/member/wal/00000000000000f{0-00000000000000f0,f-00000000000000ff}.wal"
	)
	before := n.read(manifest)
	n.must("touch " + stray)
	guard := n.start("etcdha member guard --yes --wait=20s")
	n.cluster.until("the manifest has changed", func() error { return n.run("grep -q state=existing " + manifest).err() })
	n.must("while grep -q state=existing " + manifest + "; do sleep 0.1; done; rm " + stray)
	switch r := guard.wait(); {
	case r.code != 1:
		n.t.Fatalf("exit code %d, want 1: %+v", r.code, r)
	case !strings.Contains(r.stderr, "the change was rolled back"):
		n.t.Fatalf("the guard reports no rollback: %+v", r)
	case n.read(manifest) != before:
		n.t.Fatalf("the guard has not restored the manifest: %+v", r)
	}
}
