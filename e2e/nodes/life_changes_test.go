//go:build linux

package nodes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

func (l *life) addNode() { l.addNodes(1) }

// addNodes guards the nodes when all have joined, as the manual does: one of two voters cannot restart.
func (l *life) addNodes(count int) {
	at := l.members[0]
	var added []*node
	for range count {
		added = append(added, l.newHost())
	}
	add := l.manual(nodesPage, "Join by hand", "cp2,cp3", strings.Join(namesOf(added), ","))
	join := find(l.t, `(?m)^kubeadm join .*`, at.eventually(add[0]))
	for _, n := range added {
		n.installPatches()
		l.joinByLine(n, join)
	}
	l.members = append(l.members, added...)
	at.types(add[2])
	for _, n := range added {
		n.types(l.manual(nodesPage, "Guard the nodes")...)
	}
}

// removeNode leaves at least three nodes, because two are never safe.
func (l *life) removeNode() {
	if len(l.members) == 3 {
		l.addNode()
		l.isProtected()
		slices.Reverse(l.members) // an old node leaves
	}
	at, n := l.members[0], l.takeMember()
	steps := l.manual(nodesPage, "Leave by hand", "cp3", n.name)
	steps[3] = afterServiceRemoval(l.t, steps[3])
	for i, on := range []*node{at, n, at, n, at} {
		on.types(steps[i])
	}
	l.retired = append(l.retired, n)
}

// replaceByOneLine replaces a healthy node, perhaps without the backups of that command.
func (l *life) replaceByOneLine() {
	successor, n := l.newHost(), l.takeMember()
	line := fmt.Sprintf("etcdha member replace %s %s --ssh --control-plane", n.name, successor.name)
	if l.perhaps() {
		line += " --no-backup"
	}

	l.members[0].types(line)
	l.members = append(l.members, successor)
	l.retired = append(l.retired, n)
}

// destroyRetired checks that the nodes which have left have no secrets, also after a recovery.
func (l *life) destroyRetired() {
	for _, n := range l.retired {
		n.must("test ! -e " + caKey)
		l.hasNoSecrets(n)
		n.destroy()
	}
	l.retired = nil
}

func (l *life) hasNoSecrets(n *node) {
	n.must("! systemctl is-active etcdha && ! grep -rsl -e AGE-SECRET-KEY -e " + l.secret + " /etc /var/lib/etcdha /root | grep .")
}

// replaceNode loses a node for good, and adds another one.
func (l *life) replaceNode() {
	n := l.takeMember()
	n.destroy()
	l.notice()
	l.awaitWrite()
	l.members[0].types(l.manual(nodesPage, "Remove a lost node by hand", "cp3", n.name)...)
	l.addNode()
}

// reboot cuts the power of some nodes, or of all.
func (l *life) reboot() {
	l.cutPower(l.members[l.random.IntN(len(l.members)):])
}

// upgrade installs the package again, and upgrades Kubernetes.
func (l *life) upgrade() {
	for _, n := range l.members {
		n.types("FILE=/share/etcdha_0.deb; " + blocks(l.t, "install.md", "deb")[1])
	}
	// The version stays the same. With a new election timeout, kubeadm replaces the manifest of etcd all the same.
	l.members[0].must(fmt.Sprintf(`kubectl -n kube-system get configmap kubeadm-config -o yaml |
  sed -E 's/(value|election-timeout): "[0-9]{4}"/\1: "%d"/' | kubectl replace -f -`, 3001+l.random.IntN(999)))
	l.upgradeKubernetes(l.members...)
	for _, n := range l.members {
		n.prints("etcdha member guard --dry-run", 0, "nothing to do: ")
	}
}

func (l *life) renewCertificates() {
	const expiry = metrics + ` | grep '^etcdha_certificate.*"client"'`
	before := make(map[*node]string)
	for _, n := range l.members {
		before[n] = n.must(expiry)
		n.types(l.manual("certificates.md", "Renew the other certificates of kubeadm")...)
	}
	for n, old := range before {
		l.until("the service has the renewed certificate", func() error { return wait.That(n.must(expiry) != old, "%s", old) })
	}
}

// changeCredentials takes the harder order: the old credentials are revoked before the nodes have new ones.
func (l *life) changeCredentials() {
	l.secret = fmt.Sprint("not-a-secret-", l.random.Uint32())
	l.outside.runStore(l.secret)
	l.members[0].types(l.manual("keys.md", "Rotate the credentials of a store")...)
}

func (l *life) changeKey() {
	if l.perhaps() {
		l.members[0].types(l.manual("keys.md", "An administrator has left")[:2]...) // the two rounds
	} else {
		l.members[0].types(l.manual("keys.md", "Replace the recovery key")...)
	}
	l.takeKeyAway()
}
