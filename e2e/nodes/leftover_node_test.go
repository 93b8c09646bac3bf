//go:build linux

package nodes

import (
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A node that joined by one line loses its disk, and bootstraps a cluster only without its guard. Later, its member is removed without
// its Node. The operator types the lines that etcdha prints.
func TestANodeWithoutAMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1, cp2, cp3 := c.node("cp1"), c.boot("cp2"), c.boot("cp3")
	cp1.types("etcdha member add cp2 cp3 --ssh --control-plane")
	c.consistsOf(cp1, cp2, cp3)

	cp3.powerOff()
	expect.NoError(t, os.RemoveAll(cp3.disk("/var/lib/etcd/member")))
	cp3.powerOn()
	cp3.etcdHasEnded(noCluster)

	cp3.must("sed -i s/initial-cluster-state=existing/initial-cluster-state=new/ " + etcdFile)
	cp3.must("systemctl restart kubelet") // without its apiserver, it keeps the old pod
	remedy := cp1.eventually("etcdha member status >status.txt || true; grep -q 'host set-aside' status.txt; cat status.txt")
	cp3.types(find(t, `etcdha host stop etcd`, remedy), find(t, `etcdha host set-aside`, remedy))
	cp1.types(find(t, `etcdha member replace cp3 cp3 .*`, remedy))
	c.consistsOf(cp1, cp2, cp3)

	cp1.eventually("kubectl -n kube-system get pod etcd-cp3") // by this mirror pod, etcdha knows a stacked node
	cp3.destroy()
	cp1.types("etcdha member remove cp3 --yes --apiservers=none")
	printed := cp1.eventually("etcdha audit --only=nodes-ready >audit.txt || true; grep 'etcdha member remove' audit.txt")
	cp1.types(find(t, `etcdha member remove .*`, printed))
	c.consistsOf(cp1, cp2)
	cp1.eventually(upgradePlan)
}
