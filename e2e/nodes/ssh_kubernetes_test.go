//go:build linux

package nodes

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

var killSeed = flag.Uint64("kill-seed", 1, "chooses the steps at which lines with --ssh are killed; 0 kills none")

// oneLiners is a control plane with the service and a writing client, whose members change by one line each.
type oneLiners struct {
	*cluster
	at, outside *node
	random      *rand.Rand
	killedAt    string // the step at which the last line was killed, as printed
}

// protect sets up the service on a node, as the tutorial does. The store and the webhook are on a host of their own.
func (c *cluster) protect(at *node) *oneLiners {
	o := &oneLiners{cluster: c, at: at, outside: c.bootBare("cp9"), random: rand.New(rand.NewPCG(*killSeed, 0))}
	at.must(fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s etcdha init --store '%s' --webhook %s; systemctl enable --now etcdha",
		siteWriter, siteWriterSecret, startSiteStore(o.outside), startWebhook(o.outside)))
	o.outside.must(": >events")
	return o
}

// change runs a line. With steps, it first kills the line at a random one of so many steps.
func (o *oneLiners) change(line string, steps int, w *writer) (printed string) {
	o.t.Helper()
	began, failed := time.Now(), w.failed.Load()
	o.killedAt = ""
	if *killSeed != 0 && steps > 0 {
		said := o.at.must(fmt.Sprintf(`exec 3< <(exec %s 2>&1); left=%d
while read -r -u 3 said; do
  echo "$said"
  [[ $said != '-> '* ]] || ((--left)) || { sleep 0.%d; kill -9 $!; timeout 1 cat <&3 || true; exit; }
done
exit 1`, line, 1+o.random.IntN(steps), o.random.IntN(10)))
		o.logf("%s", said)

		// The step may have printed what it waits for.
		o.killedAt, _, _ = strings.Cut(said[strings.LastIndex(said, "-> "):], "\n")
	}
	printed = o.at.prints(line, 0)
	o.logf("RESULT: %s: %.0f s, %d failed requests", line, time.Since(began).Seconds(), w.failed.Load()-failed)
	return printed
}

// sentNoAlert allows the alerts that name a host which the test has destroyed.
func (o *oneLiners) sentNoAlert(lost string) {
	o.t.Helper()
	for event := range strings.Lines(o.outside.read("events")) {
		isAlert := !strings.Contains(event, `"kind":"recovery"`) && !strings.Contains(event, `"subject":"test"`)
		isOfLost := strings.Contains(event, "member "+lost+" is down") || strings.Contains(event, `"error":"`+lost+" does not answer")
		if isAlert && !isOfLost {
			o.t.Errorf("a false alert: %s", event)
		}
	}
}

// An external etcd grows from one member to three and five, loses one, moves to other hosts, and shrinks. One of the two apiservers
// has an agent.
func TestOneLineChanges(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, cp2 := c.bootWithPatches("cp1"), c.bootWithPatches("cp2")
	c.kubeadm = withEtcd(c.startOwnEtcd("w1", cp1))
	c.init(cp1)
	c.join(cp2, cp1)
	cp1.lists(apiserverAddresses, cp1.address, cp2.address)
	o := c.protect(cp1)
	cp1.must("etcdha init --hosts cp2")
	cp2.must(installAgent + "systemd >/etc/systemd/system/etcdha-follow.service; systemctl enable --now etcdha-follow")
	w := c.startWriter(cp1)
	(&rewiring{cluster: c, cp1: cp1, cp2: cp2}).oneAlwaysListens()
	for _, n := range []*node{cp1, cp2} {
		n.must("systemd-run sh -c 'while sleep 1; do pgrep -x kube-apiserver >>/root/apiservers; done'")
	}

	c.bootBare("w2")
	c.bootBare("w3")
	example := manual.Examples(t, "README.md")[0]
	example.Check(t, o.change(example.Command+" 2>&1", 0, w))
	o.hasMembers("w1", "w2", "w3")

	c.bootBare("w4")
	c.bootBare("w5")
	o.change("etcdha member add w4 w5 --ssh", 10, w)
	o.hasMembers("w1", "w2", "w3", "w4", "w5")

	c.bootBare("w6")
	c.node("w2").destroy()
	o.change("etcdha member replace w2 w6 --ssh --gone w2", 7, w)
	o.hasMembers("w1", "w3", "w4", "w5", "w6")

	target, moved := "members:\n", []string{"cp4", "cp5", "w7", "w8", "w9"}
	for _, name := range moved {
		target += fmt.Sprintf("- {name: %s, peerURLs: ['https://%s:2380']}\n", name, c.bootBare(name).address)
	}
	cp1.write("cluster.yaml", target)
	o.change("etcdha member apply --target cluster.yaml --ssh", 31, w)
	o.hasMembers(moved...)
	o.change("etcdha member remove cp4 cp5 --ssh", 4, w)
	o.hasMembers("w7", "w8", "w9")
	for _, name := range []string{"w1", "w3", "w4", "w5", "w6", "cp4", "cp5"} {
		c.node(name).hasRetired()
	}
	c.node("w9").hasOwnEtcd()
	cp2.eventually("etcdha status")
	w.stop(cp1, cp2)
	o.sentNoAlert("w2")
}

// hasMembers checks the members, the apiservers, kubeadm's configuration, the service's endpoints, and the verdict.
func (o *oneLiners) hasMembers(names ...string) {
	o.t.Helper()
	var urls []string
	for _, name := range names {
		urls = append(urls, clientURLs(o.node(name)))
	}
	slices.Sort(urls)

	const listed = " | grep -o 'https://[0-9.]*:2379' | sort -u"
	o.at.lists(memberNames, names...)
	o.at.lists("kubectl -n kube-system get configmap kubeadm-config -o yaml"+listed, urls...)

	for _, n := range []*node{o.node("cp1"), o.node("cp2")} {
		n.lists("pgrep -ax kube-apiserver"+listed, urls...)
		pids := n.must("pgrep -x kube-apiserver | sort -u - apiservers; : >apiservers")
		restarts, most := len(strings.Fields(pids))-1, 1
		if o.killedAt == "-> rewire kube-apiserver on "+n.name {
			most = 3 // with the new list, with the old one after the interrupt, and with the new one again
		}
		isLeftToAgent := *killSeed != 0 && n != o.at
		inRange := 1 <= restarts && restarts <= most
		if !isLeftToAgent && !inRange {
			o.t.Errorf("want 1 to %d restarts on %s, got the processes\n%s", most, n.name, pids)
		}
		n.lists("cat /etc/etcdha/config.yaml"+listed, urls...)
	}

	o.at.eventually("etcdha status")
}

// A stacked control plane grows from one node to three, and shrinks again, by the lines of control-plane-nodes.md.
func TestOneLineNodes(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, cp2, cp3 := c.bootWithPatches("cp1"), c.boot("cp2"), c.boot("cp3")
	c.init(cp1)
	o := c.protect(cp1)
	w := c.startWriter(cp1)
	line := func(heading string) string { return strings.TrimSpace(blocks(t, nodesPage, heading)[0]) }

	find(t, "add cp3 .* to the load balancer", o.change(line("Add two nodes"), 9, w))
	c.consistsOf(cp1, cp2, cp3)
	for _, n := range []*node{cp2, cp3} {
		n.must("systemctl is-active etcdha; grep 'patched: etcd' " + etcdFile + "; grep -e '--initial-cluster=[^,]*$' " + etcdFile)
	}
	for _, n := range []*node{cp1, cp2, cp3} {
		n.must("grep '^ *audit: ' /etc/etcdha/config.yaml")
	}
	expect.Omits(t, o.outside.read("events"), "test notification")
	cp1.must("kubectl -n kube-system get configmap kubeadm-config -o yaml | grep initial-cluster-state")
	cp2.eventually("{ etcdha status || true; } | grep 'cp1 would start an empty cluster'")
	w.mayPause.Store(true) // the apiserver of cp1 loses its etcd for a moment
	cp1.must(line("Guard the nodes"))
	w.mayPause.Store(false)
	cp1.eventually("etcdha status")
	cp1.prints("etcdha member remove cp3 --ssh", 11, "add --control-plane")

	cp1.killAt("-> stop the etcdha service on cp3", line("Remove a running node"))
	cp1.prints(cp1.advised(toGiveUp), 0, "keep cp3")
	c.consistsOf(cp1, cp2, cp3)
	cp3.must(`systemctl is-active etcdha; test -z "$(kubectl get node cp3 -o jsonpath={.spec.unschedulable})"`)

	o.change(strings.Replace(line("Remove a running node"), "cp3", "cp2 cp3", 1), 9, w)
	c.consistsOf(cp1)
	for _, n := range []*node{cp2, cp3} {
		n.hasRetired()
		n.must("test ! -e /etc/etcdha; test ! -e /etc/kubernetes/pki/ca.key")
	}
	cp1.eventually("etcdha status")
	w.stop(cp1)
	o.sentNoAlert("")
}
