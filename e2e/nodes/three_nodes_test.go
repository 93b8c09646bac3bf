//go:build linux

package nodes

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// One, two and all of three nodes lose their power, with and without their disks. member join, recover and the runbook bring them back.
func TestPowerCutsOfThreeNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	cp1, cp2, cp3 := c.node("cp1"), c.node("cp2"), c.node("cp3")
	all := []*node{cp1, cp2, cp3}
	c.deploy()
	cp1.must("kubectl create configmap kept; etcdha snapshot save --store=" + store)
	book := readRunbook(all, all, cp1.must("etcdha restore runbook --store="+store))
	join := "etcdha member join --endpoints=" + clientURLs(all...)

	c.logf("one node comes back without its disk: it was guarded, and stays so")
	cp2.must("etcdha member guard --yes")
	c.cutPower(all[1:2], cp2)
	cp2.etcdHasEnded(noCluster)
	cp2.prints(join, 0, "cp2 has lost its data", "promoted")
	cp2.isGuardedHost()
	c.isWhole(all, "kept")

	c.logf("one node comes back with its disk, and then two")
	for _, off := range [][]*node{all[2:], all[1:]} {
		c.cutPower(off)
		cp3.must(join)
		c.isWhole(all, "kept")
	}

	c.logf("all nodes come back with their disks, and nothing starts etcd")
	for _, n := range all {
		n.must("mv /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/")
	}
	c.cutPower(all)
	book.follow("No member answers")
	c.isWhole(all, "kept")

	c.logf("a node has lost its data and its manifest: the image is that of the others")
	const image = "grep ' image: ' /etc/kubernetes/manifests/etcd.yaml | tr -d ' -'"
	cp3.must("etcdha host stop etcd; rm -r /etc/kubernetes/etcd.yaml /var/lib/etcd/member")
	book.follow("A member is lost", cp3)
	if got, want := cp3.must(image), cp1.must(image); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	c.isWhole(all, "kept")
	c.serves()

	c.logf("two nodes lose their disks, and the first one bootstraps an empty cluster. The third has rebooted, and has every write")
	writer := cp3.start(fmt.Sprintf(`for ((i = 0; ; i++)); do
  etcdctl --cacert=%s/ca.crt --cert=%[1]s/healthcheck-client.crt --key=%[1]s/healthcheck-client.key `+
		`put /written $i && echo $i >>/share/acknowledged
done`, "/etc/kubernetes/pki/etcd"))
	c.until("a client writes", func() error { return cp1.run("grep -qx 5 /share/acknowledged").err() })
	cp1.must("kubectl create configmap later")
	cp3.powerOff()
	c.cutPower(all[:2], cp1, cp2)
	cp1.eventually("kubectl --server=https://cp1:6443 --kubeconfig=/etc/kubernetes/super-admin.conf --request-timeout=10s get node cp1")
	cp3.powerOn() // earlier, it could get the vote of cp1, which has its old id
	writer.wait()
	c.boot("w1").recovers("--hosts=cp2", "The remaining data is on cp3", "3 of 3 healthy") // from a host that is no part of the cluster
	cp1.must(`[ "$(etcdctl --cacert=/etc/kubernetes/pki/etcd/ca.crt ` +
		`--cert=/etc/kubernetes/pki/etcd/peer.crt --key=/etc/kubernetes/pki/etcd/peer.key \
  get /written --print-value-only)" -ge "$(tail -n 1 /share/acknowledged)" ]`)
	c.isWhole(all, "kept", "later")
	cp2.isGuardedHost()
	c.serves()

	c.logf("all nodes lose their disks")
	book = readRunbook(all, all, cp1.must("etcdha restore runbook --store="+store))
	c.cutPower(all, all...)
	book.follow("No data directory is left", all...)
	c.isWhole(all, "kept", "later")
	c.serves()

	c.survivesDamage(all, "unsaved")
	c.canUpgrade(all...)

	c.logf("one node gets a new address")
	cp3.movesToItsOtherAddress()
	c.isWhole(all, "kept", "later", "unsaved")
}

// movesToItsOtherAddress boots cp3 with a new address, and follows the recipe in recover.md.
func (n *node) movesToItsOtherAddress() {
	const page, heading = "recover.md", "One node gets a new address"
	n.powerOff()
	n.address = n.host.OtherAddress()
	n.host.Address = n.address
	n.powerOn()

	n.write("cluster.yaml", blocksIn(n.t, page, heading, "yaml")[0])
	printed := n.prints(strings.TrimSpace(blocks(n.t, page, heading)[0])+" --yes", 0, "with 3 voters")

	expect.Omits(n.t, printed, "restore the data", "may be lost")
	n.must("etcdha member list | grep -F https://" + n.address + ":2380")
}

// survivesDamage cuts off every db in a power cut. The backup and the WALs together have every write, also a new ConfigMap.
func (c *cluster) survivesDamage(all []*node, configMap string) {
	all[0].must("etcdha snapshot save --store=" + store + "; kubectl --server=https://cp1:6443 create configmap " + configMap)
	for _, n := range all {
		n.powerOff()
		expect.NoError(c.t, os.Truncate(n.disk("/var/lib/etcd/member/snap/db"), 40<<10))
	}
	for _, n := range all {
		n.powerOn()
	}
	all[len(all)-1].prints(recoverLine, 0, "a salvage recovers every acknowledged write")
	c.isWhole(all, configMap)
}
