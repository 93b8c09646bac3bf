//go:build linux

package nodes

import (
	"os"
	"testing"
)

// A node that joined by one line loses its disk. Its member is removed without its Node, and the audit prints the line that is left.
func TestANodeWithoutAMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1, cp2, cp3 := c.node("cp1"), c.boot("cp2"), c.boot("cp3")
	cp1.types("etcdha member add cp2 cp3 --ssh --control-plane")
	c.consistsOf(cp1, cp2, cp3)

	cp3.powerOff()
	check(t, os.RemoveAll(cp3.disk("/var/lib/etcd/member")))
	cp3.powerOn()
	cp3.etcdHasEnded(noCluster)

	cp3.destroy()
	cp1.types("etcdha member remove cp3 --yes --apiservers=none")
	printed := cp1.eventually("etcdha audit --only=nodes-ready >audit.txt || true; grep 'etcdha member remove' audit.txt")
	cp1.types(find(t, `etcdha member remove .*`, printed))
	c.consistsOf(cp1, cp2)
	cp1.eventually(upgradePlan)
}
