//go:build linux

package nodes

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	rebootRecipe = "Patch and reboot the control-plane nodes"
	diskRecipe   = "Move etcd's data to another disk"
)

// Each node in turn moves its data to another disk and reboots, by the blocks of maintenance.md, while a client writes.
func TestNewDisksAndReboots(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	cp1, cp2, cp3 := c.node("cp1"), c.node("cp2"), c.node("cp3")
	o := c.protect(cp1)
	cp1.must("etcdha init --hosts cp2,cp3")
	for _, n := range []*node{cp1, cp2, cp3} {
		n.must("etcdha member guard --yes") // as in the tutorial
	}
	w, stopWatching := c.startWriter(cp1), c.keepsQuorum(cp1, cp2, cp3)

	for _, n := range []*node{cp1, cp2} {
		n.movesToNewDisk()
		n.reboots()
		n.isBackOnNewDisk()
	}

	c.logf("the last node boots without its new disk")
	cp3.movesToNewDisk()
	cp3.must("sed -i s/nofail/noauto/ /etc/fstab")
	cp3.reboots()
	cp3.etcdHasEnded(noCluster)
	for _, block := range cp1.maintenance(rebootRecipe)[:2] {
		cp1.prints(block, 13, "quorum would be lost without cp1")
	}
	cp1.prints(cp1.maintenance(diskRecipe)[0], 13, "quorum would be lost without cp1")
	o.outside.eventually("grep 'etcd member cp3 is down' events")
	cp3.must("mount /var/lib/etcd")
	cp3.isBackOnNewDisk()

	stopWatching()
	w.stop(cp1, cp2, cp3)
	o.outside.eventually("grep 'etcd member cp3 is back' events")
	c.logf("%s", o.outside.read("events"))
	expect.Omits(t, o.outside.read("events"), `"kind":"emergency"`)
	expect.Omits(t, cp1.must("kubectl get nodes"), "SchedulingDisabled")
	cp1.eventually("etcdha status")
}

// maintenance returns the blocks of a recipe for this node.
//
// A node of the lab cannot reboot itself, and has no block devices. Its new disk is a directory on another file system than /var.
func (n *node) maintenance(heading string) []string {
	n.t.Helper()
	forLab := strings.NewReplacer(
		"NODE", n.name,
		"systemctl reboot", "touch /run/reboot",
		"UUID=DISK /var/lib/etcd ext4 ", "/srv/disk /var/lib/etcd none bind,",
	)

	found := blocks(n.t, "maintenance.md", heading)
	for i := range found {
		found[i] = forLab.Replace(found[i])
	}
	return found
}

func (n *node) movesToNewDisk() {
	n.t.Helper()
	const ownerAndMode = "stat -c '%U:%G %a' /var/lib/etcd"
	before := n.must(ownerAndMode)
	n.must("mkdir -p /srv/disk/lost+found")

	for _, block := range n.maintenance(diskRecipe) {
		n.prints(block, 0)
	}
	expect.Equal(n.t, "the owner and the mode", n.must(ownerAndMode), before)
	n.must("test ! -e /var/lib/etcd.old")
}

func (n *node) reboots() {
	n.t.Helper()
	for _, block := range n.maintenance(rebootRecipe)[:2] {
		n.prints(block, 0)
	}
	n.must("test -e /run/reboot")
	n.powerOff()
	n.powerOn()
}

// isBackOnNewDisk types the block for after a reboot, and checks which db etcd has open.
func (n *node) isBackOnNewDisk() {
	n.t.Helper()
	n.prints(n.maintenance(rebootRecipe)[2], 0, "uncordoned")
	n.prints("etcdha member status", 0, "3 voters, 3 healthy")
	n.must(`test /proc/$(pgrep -x etcd)/root/var/lib/etcd/member/snap/db -ef /srv/disk/member/snap/db
test "$(stat -c %d /var/lib/etcd)" != "$(stat -c %d /var/lib)"`)
}
