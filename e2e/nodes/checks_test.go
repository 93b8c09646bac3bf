//go:build linux

package nodes

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// store is a directory that every node has, as with a mounted file system.
const store = "/share/store"

const backupID = `\d{8}T\d{6}Z-r\d+-[0-9a-f]{4}`

// prints runs a line that has to end with an exit code, and to print all parts. It returns what was printed.
func (n *node) prints(line string, code int, parts ...string) string {
	n.t.Helper()
	r := n.run(line)
	printed := r.stdout + r.stderr
	n.cluster.logf("%s", printed)
	if r.code != code {
		n.t.Fatalf("%s# %s: exit code %d, want %d", n.name, line, r.code, code)
	}
	for _, part := range parts {
		if !strings.Contains(printed, part) {
			n.t.Errorf("%s# %s does not print %q", n.name, line, part)
		}
	}
	return printed
}

// recovers runs etcdha recover, and accepts the loss of what the store does not have.
func (n *node) recovers(flags string, parts ...string) {
	n.t.Helper()
	n.prints(recoverLine+anyLoss+" "+flags, 0, parts...)
}

// cutPower powers nodes off at the same time, and on again. Those in lost come back without the data of etcd.
func (c *cluster) cutPower(off []*node, lost ...*node) {
	c.t.Helper()
	for _, n := range off {
		n.powerOff()
	}
	for _, n := range lost {
		expect.NoError(c.t, os.RemoveAll(n.disk("/var/lib/etcd/member")))
	}
	for _, n := range off {
		n.powerOn()
	}
}

// cutPowerInACommit boots a node whose db has lost both meta pages, and waits until etcd has refused it.
func (n *node) cutPowerInACommit() {
	n.t.Helper()
	n.powerOff()
	db, err := os.OpenFile(n.disk("/var/lib/etcd/member/snap/db"), os.O_WRONLY, 0)
	expect.NoError(n.t, err)
	_, err = db.Write(make([]byte, 2*os.Getpagesize()))
	expect.NoError(n.t, errors.Join(err, db.Close()))
	n.powerOn()
	n.etcdHasEnded("invalid database")
}

// isWhole waits until exactly these nodes have healthy voters, and the apiserver of each has the ConfigMaps.
// All manifests have to be in place.
func (c *cluster) isWhole(all []*node, configMaps ...string) {
	c.t.Helper()
	voters := fmt.Sprintf("^%d voters*, %[1]d healthy", len(all))
	for _, n := range all {
		c.until(n.name+" is whole", func() error {
			return n.run(fmt.Sprintf(`set -e; etcdha member status | grep '%s'
kubectl --server=https://%s:6443 --request-timeout=10s get configmap %s`, voters, n.address, strings.Join(configMaps, " "))).err()
		})
		n.must("cd /etc/kubernetes/manifests; ls etcd.yaml kube-apiserver.yaml kube-controller-manager.yaml kube-scheduler.yaml")
	}
}

// isGuardedHost checks that the manifest of etcd bootstraps no cluster, and names no other member.
func (n *node) isGuardedHost() {
	n.t.Helper()
	manifest := n.read("/etc/kubernetes/manifests/etcd.yaml")
	for _, flag := range []string{"--initial-cluster-state=existing\n", "--initial-cluster=" + n.name + "=https://" + n.address + ":2380\n"} {
		if !strings.Contains(manifest, flag) {
			n.t.Errorf("%s is not guarded: its manifest lacks %q\n%s", n.name, flag, manifest)
		}
	}
}

// etcdHasEnded waits until the etcd of a node has refused to start twice, so that kubelet is in its back-off.
func (n *node) etcdHasEnded(reason string) {
	n.t.Helper()
	n.cluster.until("etcd has refused to start on "+n.name, func() error {
		return n.run("journalctl -b -u kubelet | grep -q 'back-off.*container=etcd' && " +
			"etcdha host log etcd --lines=50 | grep -q '" + reason + "'").err()
	})
}

// eventually repeats lines until they succeed, and returns their standard output.
func (n *node) eventually(line string) string {
	n.t.Helper()
	var r result
	n.cluster.until("this succeeds on "+n.name+": "+line, func() error {
		r = n.run("set -e; " + line)
		return r.err()
	})
	return r.stdout
}

// find returns the last group of a pattern in a text, or the whole match.
func find(t *testing.T, pattern, text string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no %s in:\n%s", pattern, text)
	}
	return found[len(found)-1]
}
