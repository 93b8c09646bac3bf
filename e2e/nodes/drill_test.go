//go:build linux

package nodes

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// An isolated host becomes a copy of a cluster that keeps running, by the lines of drill.md. The original notices nothing.
func TestDrillOnAnIsolatedHost(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1 := c.bootWithPatches("cp1")
	c.init(cp1)
	c.deploy()
	o := c.protect(cp1)
	cp1.must("etcdha snapshot save")

	spare := c.boot("w1") // the load balancer would find a host whose name begins with cp
	loadBalancer, port, _ := strings.Cut(lab.Endpoint, ":")
	for _, address := range []string{cp1.address, o.outside.address, loadBalancer} {
		spare.must("iptables -A OUTPUT -d " + address + " -j REJECT")
	}

	placeholders := strings.NewReplacer("ADDRESS", spare.address, "ENDPOINT", loadBalancer, "PORT", port)
	block := func(heading string) string {
		return placeholders.Replace(strings.TrimSpace(blocks(t, "drill.md", heading)[0]))
	}

	cp1.must(block("Copy a backup"))
	cp1.must("mv /root/drill " + recoveryKey + " /share")
	spare.must("mv /share/drill /root; mv /share/" + recoveryKey + " key.txt")
	printed := spare.prints(block("Recover the copy")+" --yes --gone cp1"+anyLoss, 0, "ok    w1: compare with the old backup")

	expect.Omits(t, printed, "point the controlPlaneEndpoint", "In a real recovery")
	find(t, `default +web `, spare.must(block("Look into the copy")))
	cp1.lists(memberNames, "cp1")
	cp1.lists("kubectl get --request-timeout=10s nodes -o name", "node/cp1")
	cp1.must("etcdha member guard --yes")
	cp1.eventually("etcdha status")
}
