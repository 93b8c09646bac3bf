//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"
)

// Hosts with a past become members or are cleaned up: one with v2 keys, a clone, and one whose address another host has taken over.
func TestUsedHosts(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	spare := c.boot("cp1")
	w1, w2, w3 := c.startOwnEtcd("w1", spare), c.bootBare("w2"), c.bootBare("w3")
	w1.must("scp cp1:" + etcdPKI + "/ca.key " + etcdPKI)

	w2.putEtcd("etcd35", "/opt/etcd")
	w2.write(etcdUnitFile, "[Service]\nType=notify\nExecStart=/opt/etcd --enable-v2 --data-dir=/var/lib/etcd\n")
	w2.must("systemctl start etcd")
	w1.prints("etcdha member add w2 --ssh --dry-run", 0, "which has no keys")
	w2.must("curl -fsS -X PUT http://127.0.0.1:2379/v2/keys/network -d value=kept")
	w1.prints("etcdha member add w2 --ssh", 11, "v2 API")
	w2.must("curl -fsS http://127.0.0.1:2379/v2/keys/network; systemctl stop etcd; rm -r /var/lib/etcd " + etcdUnitFile)

	w3.must("scp w1:" + etcdUnitFile + " " + etcdUnitFile)
	w1.prints("etcdha member add w2 w3 --ssh", 0, "set up for another host", "3 voters, 3 healthy")

	// The spare host takes the place of w3, which returns at the address of the spare one.
	w3.must("systemctl stop etcd")
	spare.must("systemctl disable --now kubelet containerd; rm -r /etc/kubernetes")
	const move = "ip address flush eth0; ip address add %s/24 dev eth0"
	w3.must(fmt.Sprintf(move, spare.address))
	spare.must(fmt.Sprintf(move, w3.address))
	atOnce("ip neighbour flush all", w1, w2)
	w1.prints("etcdha member replace w3 w3 --ssh", 0, "3 voters, 3 healthy")

	line := strings.TrimSpace(w3.must("etcdha member status 2>&1 | grep -o 'etcdha member remove .*'"))
	w1.prints(line, 0, "3 voters, 3 healthy")
	w3.hasRetired()
}
