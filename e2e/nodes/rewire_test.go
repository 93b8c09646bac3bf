//go:build linux

package nodes

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// Two apiservers of an external etcd get other servers while a client writes: by commands that fail, are killed or run at once, and by
// agents. The agents run beside the service. The apiservers never restart at the same time.
func TestRewiring(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	r := &rewiring{cluster: c, cp1: c.bootWithPatches("cp1"), cp2: c.bootWithPatches("cp2")}
	r.members = c.newExternalEtcd(r.cp1, asUnit)
	c.kubeadm = withEtcd(r.members[:2]...)
	r.cp1.must("mount --mkdir -t tmpfs -o size=128k,mode=0700 tmpfs /etc/kubernetes/manifests") // so that it can be filled
	c.init(r.cp1)
	c.join(r.cp2, r.cp1)
	r.cp1.lists(apiserverAddresses, r.cp1.address, r.cp2.address)

	w := c.startWriter(r.cp1)
	r.oneAlwaysListens()
	r.failsBeforeTheChange()
	r.isTakenBack()
	atOnce("etcdha apiserver rewire --from-members --yes"+patiently, r.cp1, r.cp2)
	r.cp1.serves(r.members...)
	r.cp2.serves(r.members...)
	r.isKilled()
	r.byAgents()
	w.stop(r.cp1, r.cp2)
}

// A rewiring is a control plane with an external etcd.
type rewiring struct {
	*cluster
	cp1, cp2 *node
	members  []*node
}

func rewireTo(members ...*node) string {
	return "etcdha apiserver rewire --yes --etcd-servers=" + clientURLs(members...) + patiently
}

func (r *rewiring) failsBeforeTheChange() {
	const state = "cd /etc/kubernetes/manifests; ls -A -I .filler; cat kube-apiserver.yaml; pgrep -x kube-apiserver"
	before := r.cp1.must(state)
	fails := func(why string) {
		r.t.Helper()
		if ended := r.cp1.run(rewireTo(r.members...)); ended.code == 0 || !strings.Contains(ended.stderr, why) {
			r.t.Errorf("want a failure with %q: %+v", why, ended)
		}
		if after := r.cp1.must(state); after != before {
			r.t.Errorf("%s: the host had\n%s\nand has\n%s", why, before, after)
		}
	}
	w3 := r.members[2]
	w3.must("sed -i.right 's, --trusted-ca-file=[^ ]*, --trusted-ca-file=" + etcdPKI + "/server.crt,' " +
		etcdUnitFile + "; etcdha host restart etcd")
	fails(clientURLs(w3))
	w3.must("mv " + etcdUnitFile + "{.right,}; etcdha host restart etcd")
	r.hasVoters(r.members...)

	const copies = "/var/lib/etcdha-apiserver"
	r.cp1.must("mount --mkdir -t tmpfs -o size=128k,mode=0700 tmpfs " + copies)
	for _, dir := range []string{"/etc/kubernetes/manifests", copies} {
		r.cp1.prints("head -c 1M /dev/zero >"+dir+"/.filler", 1, "No space left")
		fails("no space left on device")
		r.cp1.must("rm " + dir + "/.filler")
	}
	r.cp1.must("umount " + copies)
}

// isTakenBack stops the only server of a new list after the file was written.
// The command reverts the change, or the next one if it is killed.
func (r *rewiring) isTakenBack() {
	w3, before := r.members[2], r.cp1.read(apiserverFile)
	reverted := func() {
		r.t.Helper()
		if after := r.cp1.read(apiserverFile); after != before {
			r.t.Errorf("the manifest is now\n%s", after)
		}
		r.cp1.serves(r.members[:2]...)
		w3.powerOn()
		r.hasVoters(r.members...)
	}
	rewire := r.cp1.start(rewireTo(w3) + " --timeout=45s")
	r.cp1.must(fmt.Sprintf("until grep -q -e --etcd-servers=%s %s; do sleep 0.2; done", clientURLs(w3), apiserverFile))
	w3.powerOff()
	if ended := rewire.wait(); ended.code == 0 {
		r.t.Errorf("want a failure: %+v", ended)
	}
	reverted()

	r.cp1.killAt("waiting: process", rewireTo(w3))
	w3.powerOff()
	r.logf("%+v", r.cp1.run("etcdha apiserver rewire --from-members --topology=external --timeout=45s --yes"))
	reverted()
}

// isKilled kills the command at each stage, and repeats it.
// TestKilledAnywhere of membership/apiserver kills it after every change of a file.
func (r *rewiring) isKilled() {
	r.cp1.must("sed 's,server: .*,server: https://127.0.0.1:1,' /etc/kubernetes/admin.conf >dead.conf") // as with a lost first node
	for i, stages := range [][]string{{"check the etcd servers", "locked", "waiting: process"}, {"not ready"}, {"ready after"}} {
		servers := r.members[:2+i%2]
		for _, stage := range stages {
			r.cp1.killAt(stage, rewireTo(servers...))
		}
		r.cp1.must(rewireTo(servers...) + " --kubeconfig dead.conf")
		r.cp1.lists("kubectl -n kube-system get configmap kubeadm-config -o yaml | grep -o 'https://[0-9.]*:2379' | sort -u",
			strings.Split(clientURLs(servers...), ",")...)
		r.cp1.usesServers("external", clientURLs(servers...))
		r.cp1.serves(servers...)
	}
}

// killAt kills a command when it prints these words. It may succeed before that, but must not fail.
func (n *node) killAt(words, line string) {
	n.t.Helper()
	n.must(fmt.Sprintf(`exec 3< <(exec %s 2>&1)
while read -r -u 3 said; do echo "$said"; [[ $said != *'%s'* ]] || { kill -9 $! || true; exit 0; }; done
wait $!`, line, words))
}

// serves waits until the apiserver of the node runs with these servers, in any order, and is ready.
func (n *node) serves(members ...*node) {
	n.t.Helper()
	n.lists(`pgrep -ax kube-apiserver | grep -oP 'etcd-servers=\K\S+' | tr , ' '`, strings.Split(clientURLs(members...), ",")...)
	n.eventually("curl -fsS --max-time 10 --cacert /etc/kubernetes/pki/ca.crt https://" + n.address + ":6443/readyz")
}

// oneAlwaysListens checks until the end of the test that the apiservers are never down together.
func (r *rewiring) oneAlwaysListens() {
	ctx := r.t.Context()
	refuses := func(n *node) bool {
		conn, err := r.dial(context.WithoutCancel(ctx), "tcp", n.address+":6443")
		return err != nil || conn.Close() != nil
	}
	var watching sync.WaitGroup
	r.t.Cleanup(watching.Wait)
	watching.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
			if refuses(r.cp2) && refuses(r.cp1) {
				r.t.Errorf("both apiservers were down after %s", time.Since(r.began))
				return
			}
		}
	})
}
