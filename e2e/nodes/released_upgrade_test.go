//go:build linux

package nodes

import (
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

const (
	// currentProgram is where a node has the etcdha of this checkout while the released one is installed.
	currentProgram = "/root/current/etcdha"

	// installedProgram is where the archive and init --hosts put etcdha.
	installedProgram = "/usr/local/bin/etcdha"

	// installReleasedAgent keeps the default of --settle. With a few seconds, an agent can act between two joins of a recovery.
	installReleasedAgent = "etcdha apiserver install --render systemd --interval 2s --wait 5m"

	commandsBeforeService = "systemctl show etcdha --value -p ExecStartPre"
)

// The last released commit sets up the service and the agent on two control-plane nodes. They are upgraded by the steps of upgrade.md
// and of the changelog. The installation then takes a backup, replaces a member, and recovers from the loss of all data.
func TestFromTheLastRelease(t *testing.T) {
	t.Parallel()
	released := need.Built(t, "released/etcdha")
	c := newLab(t)
	cp1, cp2 := c.bootWithPatches("cp1"), c.bootWithPatches("cp2")
	members := c.newExternalEtcd(cp1, asUnit)
	c.kubeadm = withEtcd(members...)
	c.init(cp1)
	c.join(cp2, cp1)
	cp1.lists(apiserverAddresses, cp1.address, cp2.address)

	cp1.must("kubectl create configmap before")
	c.installRelease(released, cp1, cp2)
	old := find(t, backupID, cp1.must("etcdha snapshot save"))

	cp1.must(currentProgram + " daemon check")
	cp1.upgradeEtcdha()
	cp2.upgradeEtcdha()
	cp1.must("etcdha snapshot save; etcdha restore runbook >runbook.md")
	cp1.must("etcdha snapshot verify " + old)
	cp2.eventually("etcdha status")

	members = []*node{members[0], members[1], c.bootBare("w4")}
	cp1.prints("etcdha member replace w3 w4 --ssh --yes", 0, "3 voters, 3 healthy")
	cp1.lists(memberNames, "w1", "w2", "w4")
	cp1.serves(members...)
	cp2.serves(members...)

	cp1.must("kubectl create configmap after; etcdha snapshot save")
	loseData(members...)
	recovered := cp1.run("etcdha recover --yes" + anyLoss)
	c.logf("%s", cp1.must("journalctl -u etcdha-follow -o cat"))
	expect.NoError(t, recovered.err())
	expect.Contains(t, recovered.stdout, "No host has the cluster's data")
	c.hasVoters(members...)
	for _, n := range []*node{cp1, cp2} {
		n.serves(members...)
		n.eventually("kubectl --server=https://" + n.address + ":6443 --request-timeout=10s get configmap before after")
		n.eventually(agentReadiness + "; etcdha status")
	}
}

// installRelease lets a released etcdha set up the service and the agent on two nodes. It copies itself to the second one.
func (c *cluster) installRelease(program string, first, second *node) {
	c.t.Helper()
	content, err := os.ReadFile(program)
	expect.NoError(c.t, err)
	expect.NoError(c.t, os.WriteFile(first.disk("/root/released"), content, 0o700))
	atOnce("mkdir current && mv /usr/bin/etcdha "+currentProgram+" && rm "+installedProgram, first, second)
	first.must("install released " + installedProgram)

	c.protect(first)
	first.must("rm " + recoveryKey + "; etcdha init --hosts " + second.name)

	for _, n := range []*node{first, second} {
		n.must(installReleasedAgent + " >/etc/systemd/system/etcdha-follow.service; systemctl enable --now etcdha-follow")
		n.eventually(agentReadiness)
		n.prints(commandsBeforeService, 0, "/bin/sh", "chown")
	}
	first.eventually("etcdha status")
}

// upgradeEtcdha takes the steps of upgrade.md on one node. The agent keeps the unit that the release has written.
func (n *node) upgradeEtcdha() {
	n.t.Helper()
	n.must("install " + currentProgram + " " + installedProgram)
	n.prints("etcdha init", 0, "updated /etc/systemd/system/etcdha.service")
	n.must("systemctl restart etcdha-follow")

	n.eventually(agentReadiness)
	for _, unit := range []string{"etcdha", "etcdha-follow"} {
		n.must("cmp " + currentProgram + " /proc/$(systemctl show " + unit + " --value -p MainPID)/exe")
	}
	n.prints("ps -ww -o args= $(systemctl show etcdha-follow --value -p MainPID)", 0, " --timeout=5m0s", " --period=2s")
	n.lists(commandsBeforeService) // none, so nothing runs as root
	n.lists("stat -c '%a %U' /var/lib/etcdha", "700", "etcdha")
}
