//go:build linux

package nodes

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	upgradeApply = `kubeadm upgrade apply "$(kubeadm version -o short)" --yes`
	upgradeNode  = "kubeadm upgrade node"
	// CreateJob gives a Pod 15 seconds, which is too short on a busy machine.
	upgradeFlags     = " --patches=" + lab.Patches + ignoredInUpgrade
	ignoredInUpgrade = " --ignore-preflight-errors=SystemVerification,CreateJob,CoreDNSUnsupportedPlugins,CoreDNSMigration"
)

// A guarded node is upgraded from Kubernetes 1.33 and etcd 3.5 to 1.34 and 3.6, while the service runs. Then it goes back to a backup
// from before the upgrade. At the end, etcdha is removed from it.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1 := c.node("cp1")
	c.deploy()
	cp1.must("mount --mkdir -t tmpfs -o size=2g,mode=700 tmpfs " + store) // the only node is not safe with a store on etcd's disk
	cp1.must("kubectl create configmap before; etcdha init --store " + store)
	cp1.prints(blocks(t, nodesPage, "Guard the nodes")[0], 0, "done: ")
	old := find(t, backupID, cp1.must(blocks(t, "backup.md", "Take a backup before `kubeadm upgrade`, and keep it for good")[0]))
	const process = "systemctl show etcdha -p MainPID"
	service := cp1.must("systemctl enable --now etcdha; " + process)
	cp1.eventually("etcdha status")

	expect.NoError(t, cp1.host.Install(t.Context(), builtVersion(t, "1.34")))
	c.upgradeKubernetes(cp1)
	// kubelet 1.34 computes other ids for the static pods, and replaces them a few seconds after its start.
	cp1.must("pgrep -f '^(etcd|kube-apiserver) --advertise' >replaced; systemctl restart kubelet")
	cp1.eventually("! ps $(cat replaced)")
	cp1.runsVersions("v1.34.", "3.6.")
	cp1.isGuardedHost()
	cp1.prints("etcdha member guard", 0, "nothing to do: ")
	cp1.must("kubectl create configmap after")
	cp1.eventually("etcdha snapshot extract now configmap/after -n default; etcdha status")
	if now := cp1.must(process); now != service {
		t.Errorf("the service had %s, and has %s", service, now)
	}

	cp1.prints("etcdha recover --yes --at "+old, 0)
	c.isWhole(c.nodes, "before")
	cp1.runsVersions("v1.34.", "3.6.")
	cp1.prints("kubectl get configmap after", 1, "NotFound")
	c.serves()
	cp1.eventually("etcdha status")
	c.canUpgrade(cp1)

	c.removesEtcdha(cp1)
}

// runsVersions waits until the versions of kube-apiserver, kubelet and etcd have these prefixes.
func (n *node) runsVersions(kubernetes, etcd string) {
	n.t.Helper()
	n.eventually("kubectl get --raw /readyz") // until then, the load balancer may pass some requests, and then drop the apiserver
	n.eventually(fmt.Sprintf(`kubectl get --raw /version | grep -F %s; kubectl get node %s | grep -F %[1]s
etcdha endpoint status | grep -F ' %[3]s'`, kubernetes, n.name, etcd))
}

// upgradeKubernetes upgrades each node to the version of its kubeadm.
func (c *cluster) upgradeKubernetes(nodes ...*node) {
	c.t.Helper()
	line := upgradeApply
	for _, n := range nodes {
		c.runKubeadm(n, "upgrade", func(context.Context) error { return n.run(line + upgradeFlags).err() })
		line = upgradeNode
	}
}

// canUpgrade waits until a dry run of kubeadm upgrade passes on each of these control-plane nodes. kubeadm reads the Node and the Pod of
// the apiserver, which kubelet may not have created yet.
func (c *cluster) canUpgrade(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		if printed := n.eventually(upgradeNode + " --dry-run" + upgradeFlags); !strings.Contains(printed, "kube-apiserver.yaml") {
			c.t.Errorf("kubeadm would not upgrade the control plane of %s:\n%s", n.name, printed)
		}
	}
}
