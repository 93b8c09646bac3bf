//go:build linux

package nodes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const restartAll = "etcdha member restart --ssh"

// keepsQuorum fails the test if two members are down at once, until stop is called.
func (c *cluster) keepsQuorum(members ...*node) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	listens := func(n *node) bool {
		conn, err := c.dial(context.WithoutCancel(ctx), "tcp", n.address+":2379")
		return err == nil && conn.Close() == nil
	}
	var watching sync.WaitGroup
	c.t.Cleanup(watching.Wait)
	watching.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			if down := slices.DeleteFunc(slices.Clone(members), listens); len(down) > 1 {
				c.t.Errorf("%s and %s were both down after %s", down[0].name, down[1].name, time.Since(c.began))
				return
			}
		}
	})
	return func() { cancel(); watching.Wait() }
}

// putEtcd copies a version of etcd, such as etcd36, to a path.
func (n *node) putEtcd(version, path string) {
	n.t.Helper()
	program, err := os.ReadFile(filepath.Join(tree, "bin", version, "etcd"))
	expect.NoError(n.t, err)
	expect.NoError(n.t, os.WriteFile(n.disk("/var/tmp/etcd"), program, 0o600))
	n.must("install -D /var/tmp/etcd " + path + "; rm /var/tmp/etcd")
}

// eachCertificate runs a command for each certificate $f with which etcd or its clients prove who they are.
func (n *node) eachCertificate(command string) string {
	n.t.Helper()
	const files = "/etc/kubernetes/pki/{etcd/{server,peer,healthcheck-client},apiserver-etcd-client}.crt"
	return n.must("for f in " + files + "; do if [ -e $f ]; then " + command + "; fi; done")
}

// keptByRenewal prints what a renewal has to keep.
const keptByRenewal = "stat -c '%n %U:%G %a' $f; openssl x509 -in $f -noout -text -certopt no_serial,no_validity,no_sigdump"

// An external etcd with a user of its own gets a setting, two upgrades and new certificates, while Kubernetes writes.
func TestRestartsOfAnExternalEtcd(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, cp2 := c.bootWithPatches("cp1"), c.bootWithPatches("cp2")
	members := c.newExternalEtcd(cp1, func(n *node, state string, members ...*node) {
		n.must("rm /usr/bin/etcd")
		n.putEtcd("etcd35", "/usr/bin/etcd")
		n.write("/etc/default/etcd", "ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=true\nETCD_SNAPSHOT_COUNT=20000\n")
		n.write(etcdUnitFile+".d/own.conf", "[Service]\nUser=etcd\nEnvironmentFile=/etc/default/etcd\n")
		n.must("useradd --system etcd; install -d -o etcd -m 700 /var/lib/etcd; cd " + etcdPKI + "; mv ca.key /root; chown etcd *; chmod 400 *")
		asUnit(n, state, members...)
	})
	c.kubeadm = withEtcd(members...)
	c.init(cp1)
	c.join(cp2, cp1)
	cp1.lists(apiserverAddresses, cp1.address, cp2.address)
	o := c.protect(cp1)
	cp1.must("etcdha init --hosts cp2")
	w, stopWatching := c.startWriter(cp1), c.keepsQuorum(members...)
	cp1.putEtcd("etcd36", "3.6/etcd")
	cp1.putEtcd("etcd37", "3.7/etcd")
	run := func(version string) {
		atOnce("curl -fsS "+strings.ReplaceAll(asMember, "=", " ")+" "+stackedServer+`/version | grep 'etcdcluster":"`+version+`'
			cmp /usr/bin/etcd /proc/$(pgrep -x etcd)/exe; test ! -e /var/lib/etcdha-restart.json; test ! -e /usr/bin/.etcdha-upgrade`, members...)
	}

	cp1.losesLoginAt("-> restart", restartAll+" --set snapshot-count=6000")
	cp1.must(fmt.Sprintf(`exec 3< <(exec %s --set snapshot-count=7000 2>&1); grep -m2 -e '-> restart' <&3; kill -9 $!`, restartAll))
	plan := cp1.run("etcdha recover --dry-run").stdout
	find(t, toContinue+"run on cp1: "+restartAll+" --set snapshot-count=7000", plan)
	find(t, toGiveUp+"run on cp1: "+restartAll+" --set snapshot-count=6000", plan)
	cp1.prints(restartAll+" --set snapshot-count=6000", 0, "a restart of members has not finished")
	atOnce("grep -zx ETCD_SNAPSHOT_COUNT=6000 /proc/$(pgrep -x etcd)/environ; test ! -e /var/lib/etcdha-restart.json", members...)

	o.change(restartAll+" --set snapshot-count=5000", 4, w)
	atOnce("grep -zx ETCD_SNAPSHOT_COUNT=5000 /proc/$(pgrep -x etcd)/environ", members...)

	// This binary passes every check, and does not start in the unit.
	for _, n := range members {
		n.putEtcd("etcd36", "/root/etcd")
	}
	cp1.write("broken", "#!/bin/sh\n[ $(id -u) = 0 ] && exec /root/etcd \"$@\"\necho no start >&2; exit 1\n")
	cp1.prints(restartAll+" --etcd broken", 1, "no start", "rolled back, and the member is healthy again")
	run("3.5")

	cp1.prints(restartAll+" --etcd 3.7/etcd", 11, "one minor version")
	plan = cp1.prints(restartAll+" --etcd 3.6/etcd --dry-run", 0, "POINT OF NO RETURN")
	if strings.Contains(plan, "was not made") {
		t.Error("a check of the audit is missing")
	}
	o.change(restartAll+" --etcd 3.6/etcd", 5, w)
	run("3.6")
	cp1.prints(restartAll+" --etcd 3.7/etcd", 11, "refuse or ignore --experimental-initial-corrupt-check")
	o.change(restartAll+" --set experimental-initial-corrupt-check= --set feature-gates=InitialCorruptCheck=true", 0, w)
	o.change(restartAll+" --etcd 3.7/etcd", 5, w)
	run("3.7")
	cp1.prints(restartAll+" --etcd 3.7/etcd", 0, "Nothing to do")
	cp1.prints(restartAll+" --etcd 3.6/etcd", 11, "no downgrade")

	all, before := append([]*node{cp1, cp2}, members...), make(map[*node]string)
	expireIn := func(days int) {
		for _, n := range all {
			n.eachCertificate(fmt.Sprintf(`openssl x509 -x509toreq -copy_extensions copy -in $f -key ${f%%.crt}.key >request
				openssl x509 -req -copy_extensions copy -in request -CA %s/ca.crt -CAkey ca.key -days %d >new; cat new >$f`, etcdPKI, days))
			before[n] = n.eachCertificate(keptByRenewal)
		}
	}
	areRenewed := func() {
		for _, n := range all {
			n.eachCertificate("openssl x509 -in $f -checkend 30000000")
			if after := n.eachCertificate(keptByRenewal); after != before[n] {
				t.Errorf("on %s, the certificates were\n%s\nand are\n%s", n.name, before[n], after)
			}
		}
		cp1.eventually("etcdha status")
	}
	atOnce("scp w1:ca.key .", cp1, cp2)
	expireIn(3)
	find(t, "peer of w2(?s:.*)--renew-certificates", cp1.run("etcdha status").stdout)
	o.change(restartAll+" --renew-certificates", 6, w)
	areRenewed()
	w.stop(cp1, cp2)
	stopWatching()

	// After they have expired, a restart of all hosts has ended the open connections.
	expireIn(-1)
	atOnce("systemctl restart etcd", members...)
	cp1.prints("etcdha member status", 1, "--renew-certificates")
	cp1.prints(restartAll+" --renew-certificates", 0, "3 voters, 3 healthy")
	areRenewed()
	w.stop(cp1, cp2)
}

// The quota of a stacked etcd is raised while it is full, and kubeadm keeps it.
func TestQuotaOfAStackedEtcd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, lab.Kubeadm{Cluster: `etcd: {local: {extraArgs: [{name: quota-backend-bytes, value: "30000000"},
  {name: heartbeat-interval, value: "300"}, {name: election-timeout, value: "3000"}]}}`})
	cp1, cp2, cp3 := c.node("cp1"), c.node("cp2"), c.node("cp3")
	o := c.protect(cp1)
	w := c.startWriter(cp1)
	c.keepsQuorum(cp1, cp2, cp3)

	cp1.prints(restartAll+" --etcd /usr/bin/etcd", 11, "kubeadm upgrade")
	const put = "head -c 1000000 /dev/urandom | etcdctl --endpoints=" + stackedServer + asMember + " put"
	w.mayPause.Store(true)
	cp1.must("for i in $(seq 60); do " + put + " /flood/$i || break; done")
	cp1.prints("etcdha member status", 0, "NOSPACE", "--set quota-backend-bytes=BYTES")
	const raise = restartAll + " --set quota-backend-bytes=8589934592"
	o.change(raise, 4, w)
	atOnce("pgrep -ax etcd | grep -e --quota-backend-bytes=8589934592", cp1, cp2, cp3)
	cp1.eventually("kubectl -n kube-system get configmap kubeadm-config -o jsonpath={.data.ClusterConfiguration} >kept.yaml")
	cp1.must("kubeadm init phase etcd local --config kept.yaml --dry-run | grep -e --quota-backend-bytes=8589934592")
	cp1.prints(raise, 0, "Nothing to do")
	c.consistsOf(cp1, cp2, cp3)
	w.mayPause.Store(false)

	o.change(restartAll+" --renew-certificates", 0, w)
	cp2.prints("etcdha member restart --set election-timeout=1", 1, "rolled back, and the member is healthy again")
	c.consistsOf(cp1, cp2, cp3)
	w.stop(cp1, cp2, cp3)
}

// A static pod without Kubernetes is upgraded by an image.
func TestUpgradeByImage(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	ca := c.boot("cp1")
	ca.kubeadmPhases("", "certs etcd-ca")
	n := c.bootEtcdHost("w1", ca)
	const old, next = "example.invalid/etcd:v3.6.0", "example.invalid/etcd:v3.7.0"
	expect.NoError(t, n.host.ImportImage(t.Context(), old, filepath.Join(tree, "bin/etcd36/etcd")))
	expect.NoError(t, n.host.ImportImage(t.Context(), next, filepath.Join(tree, "bin/etcd37/etcd")))
	n.kubeadmPhases("", "etcd local")
	n.must("sed -i 's,image: .*,image: " + old + ",' " + etcdFile)
	n.runKubeletAlone()
	n.eventually("etcdctl --endpoints=" + stackedServer + asMember + " put kept value")

	n.prints("etcdha member restart --etcd /usr/bin/etcd", 2, "pass an image")
	n.prints("etcdha member restart --no-backup --etcd "+next, 0, "will pause", "POINT OF NO RETURN", "-> rehearse")
	n.must("etcdha member status | grep -F ' 3.7.'; etcdctl --endpoints=" + stackedServer + asMember + " get kept | grep value")
	n.prints("etcdha member restart --etcd "+next, 0, "Nothing to do")
}
