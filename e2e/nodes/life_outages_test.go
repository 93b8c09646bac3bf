//go:build linux

package nodes

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// partition cuts a node off from the others. It still reaches the store, the load balancer, or both.
func (l *life) partition() {
	cut, others, began := l.members[0], namesOf(l.members[1:]), time.Now()
	for _, n := range l.members[1:] {
		cut.must("ip route add blackhole " + n.address)
	}
	if l.perhaps() {
		cut.must("ip route add blackhole " + strings.Split(lab.Endpoint, ":")[0])
	}
	l.awaitAlert(cut.name + " is cut off")
	cut.prints("etcdha recover --yes --lose-after 1970-01-01T00:00:00Z --gone "+strings.Join(others, ","), 11, "the cluster is alive")
	l.noAlertAdvisesRecover(began, cut)
	cut.must("ip route flush type blackhole")
}

// revertVMs takes the disks of all members back by about a minute.
func (l *life) revertVMs() {
	l.whileOff(func(n *node) {
		expect.NoError(l.t, os.CopyFS(n.disk("/var/lib/image"), os.DirFS(n.disk("/var/lib/etcd/member"))))
	})
	l.awaitCapture()
	last, disaster, before := l.awaitCapture(), time.Now(), 0
	l.whileOff(func(n *node) {
		expect.NoError(l.t, os.RemoveAll(n.disk("/var/lib/etcd/member")))
		expect.NoError(l.t, os.Rename(n.disk("/var/lib/image"), n.disk("/var/lib/etcd/member")))
		l.collectWrites()
		before = len(l.promised)
	})
	at := find(l.t, `etcdha recover (--at \S+)`, l.awaitAlert("etcdha recover --at").Hint.Text)
	l.awaitWrite()
	l.members[0].eventually("etcdha recover --dry-run 2>&1 | grep -F -e '" + at + "'")
	printed := l.recover("etcdha recover " + at)

	l.collectWrites()
	later := slices.DeleteFunc(slices.Clone(l.promised[before:]), func(w write) bool { return w.revision < last.revision+lineageSpan })
	l.promised = append(l.promised[:before], later...)
	l.acceptLoss(printed, disaster)
	if !slices.Contains(l.promised, last) {
		l.t.Errorf("a captured write was given up: %v", last)
	}
}

// renumber boots all nodes with new addresses. Their names follow, and no write may be lost.
func (l *life) renumber() {
	l.whileOff(func(n *node) {
		n.address = n.host.OtherAddress()
		n.host.Address = n.address
		l.outside.must(fmt.Sprintf("sed -i 's/.* %s$/%s %[1]s/' /etc/hosts", n.name, n.address))
	})
	for _, n := range l.members {
		n.write("/etc/hosts", l.outside.read("/etc/hosts"))
	}
	l.notice()
	l.members[0].prints("etcdha recover --yes", 1, "etcdha recover --target cluster.yaml")
	l.writeTarget()
	l.recover(l.manual("recover.md", "New addresses")[0])
}

// dropLogin ends the operator's ssh while a rollback has stopped the API.
func (l *life) dropLogin() {
	at, kept := l.members[0], l.awaitCapture()
	moment, began := l.awaitMoment(), time.Now()
	gone := l.awaitWrite()
	at.must(`: >screen; setpriv --reuid admin ssh -tt localhost sudo etcdha recover --yes --at ` + moment + ` >screen </dev/null &
until grep -q 'ok.*stop kube-apiserver' screen; do kill -0 $! || { cat screen; exit 1; }; sleep 0.2; done; kill -9 $!`)
	at.eventually("test ! -e /var/lib/etcdha-roster.json")
	l.noAlertAdvisesRecover(began)
	l.undone = append(l.undone, l.giveUp(gone.revision-1)...)
	l.giveUp(kept.revision)
}

// whileOff cuts the power of all nodes, changes each, and boots them.
func (l *life) whileOff(change func(*node)) {
	for _, n := range l.members {
		n.powerOff()
	}
	for _, n := range l.members {
		change(n)
	}
	for _, n := range l.members {
		n.powerOn()
	}
}
