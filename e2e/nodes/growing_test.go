//go:build linux

package nodes

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const nodesPage = "control-plane-nodes.md"

// A control plane grows from one node to three, and shrinks again, by the lines of control-plane-nodes.md. In between, an apiserver gets
// other servers by hand.
func TestFromOneNodeToThreeAndBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, lab.Kubeadm{NoEndpoint: true})
	cp1, cp2, cp3 := c.node("cp1"), c.boot("cp2"), c.boot("cp3")

	address := blocks(t, nodesPage, "Set a controlPlaneEndpoint")
	before := cp1.must(address[0])
	cp1.must(address[1])
	if after := cp1.must(address[0]); before != "none\n" || !strings.Contains(after, "controlPlaneEndpoint: "+lab.Endpoint+"\n") {
		t.Errorf("the endpoint was %q, and is %q", before, after)
	}

	add := blocks(t, nodesPage, "Join by hand")
	join := regexp.MustCompile(`(?m)^kubeadm join .*`).FindString(cp1.must(add[0]))
	for _, n := range []*node{cp2, cp3} {
		c.joinByLine(n, join)
	}
	c.consistsOf(cp1, cp2, cp3)
	c.until("the three voters are healthy", func() error {
		r := cp1.run(add[1])
		return wait.That(strings.Contains(r.stdout, "3 voters, 3 healthy"), "%+v", r)
	})

	c.rewiresWithoutEtcd(cp3, cp1, cp2)

	cp3.destroy()
	cp1.lists(apiserverAddresses, cp1.address, cp2.address)
	removeLost := blocks(t, nodesPage, "Remove a lost node by hand")[0]
	cp1.must(strings.Replace(removeLost, "member remove cp3", "member remove cp3 --unconfirmed cp3", 1))
	c.consistsOf(cp1, cp2)

	remove := blocks(t, nodesPage, "Leave by hand")
	remove[3] = afterServiceRemoval(t, remove[3])
	var printed string
	for i, n := range []*node{cp1, cp2, cp1, cp2, cp1} {
		printed += n.must(strings.ReplaceAll(remove[i], "cp3", "cp2"))
	}
	manual.Shows(t, "docs/"+nodesPage, "etcdha member remove", printed)
	c.consistsOf(cp1)
	cp2.must("test ! -e /var/lib/etcd/member; test ! -e /etc/kubernetes/pki/ca.key")

	c.canUpgrade(cp1)
}

// afterServiceRemoval returns the manual's commands that remove the etcdha service from a host, followed by next.
func afterServiceRemoval(t *testing.T, next string) string {
	t.Helper()
	return strings.TrimSpace(blocks(t, "membership.md", "Remove the service by hand")[0]) + " &&\n" + next
}

// joinByLine runs the line that kubeadm has printed, with the flags that the lab needs.
func (c *cluster) joinByLine(n *node, line string) {
	c.runKubeadm(n, "join", func(context.Context) error {
		return n.run(line + " --ignore-preflight-errors=SystemVerification --patches=" + lab.Patches).err()
	})
}

const apiserverAddresses = "kubectl get --request-timeout=10s endpoints kubernetes -o jsonpath='{.subsets[*].addresses[*].ip}'"

// consistsOf checks that these are the members of etcd, the Nodes, and the apiservers behind the Service and the load balancer.
func (c *cluster) consistsOf(nodes ...*node) {
	c.t.Helper()
	var names, addresses []string
	for _, n := range nodes {
		names, addresses = append(names, n.name), append(addresses, n.address)
	}
	first := nodes[0]
	first.lists(memberNames, names...)
	first.lists("kubectl get --request-timeout=10s nodes -o name | cut -d / -f 2", names...)
	first.lists(apiserverAddresses, addresses...)
	first.lists("etcdha loadbalancer check "+lab.Endpoint+` | grep -oP '^ +ok +\K\S+'`, names...)
	first.lists(`etcdha loadbalancer --render=haproxy | grep -oP '^\s*server \S+ \K[0-9.]+'`, addresses...)
}

// rewiresWithoutEtcd boots a node without its etcd, so that its kubelet never reaches an apiserver. rewire makes the apiserver use the
// other members. Then its own member is replaced, and rollback makes it use that again.
func (c *cluster) rewiresWithoutEtcd(n, other, another *node) {
	t := c.t
	member := func() string { return other.must("etcdha member list | grep ' " + n.name + ",' | cut -d , -f 1") }
	oldMember, stacked := member(), n.read(apiserverFile)
	n.must("etcdha host stop etcd")
	n.powerOff()
	expect.NoError(t, os.RemoveAll(n.disk("/var/lib/etcd/member")))
	n.powerOn()
	c.until("kubelet has started the apiserver from the old manifest", func() error { return n.run("pgrep -x kube-apiserver").err() })

	servers := "https://" + other.address + ":2379,https://" + another.address + ":2379"
	n.must("etcdha apiserver rewire --etcd-servers=" + servers + patiently)
	n.usesServers("external", servers)
	n.must("kubectl --server=https://" + n.address + ":6443 get node " + n.name)

	n.must("etcdha member join --endpoints=" + servers)
	n.must("etcdha apiserver rollback" + patiently)
	n.usesServers("stacked", stackedServer)
	if now := member(); now == oldMember || now == "" {
		t.Errorf("the member of %s was %q, and is %q", n.name, oldMember, now)
	}
	if got := n.read(apiserverFile); got != stacked {
		t.Errorf("the manifest after the rollback:\n%s\nwant:\n%s", got, stacked)
	}
}
