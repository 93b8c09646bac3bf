//go:build linux

package nodes

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// machineSettings returns the settings of the machine that kubelet, kube-proxy, containerd or systemd would change on a host.
func machineSettings() map[string]string {
	settings := map[string]string{}
	for _, name := range []string{
		"/proc/sys/vm/overcommit_memory", "/proc/sys/vm/panic_on_oom", "/proc/sys/kernel/panic", "/proc/sys/kernel/panic_on_oops",
		"/proc/sys/kernel/keys/root_maxkeys", "/proc/sys/kernel/keys/root_maxbytes", "/proc/sys/kernel/hostname",
		"/proc/sys/kernel/core_pattern", "/proc/sys/kernel/pid_max", "/proc/sys/fs/file-max", "/proc/sys/fs/nr_open",
		"/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/ipv4/conf/all/route_localnet", "/proc/sys/net/bridge/bridge-nf-call-iptables",
		"/proc/sys/net/netfilter/nf_conntrack_max", "/sys/module/nf_conntrack/parameters/hashsize",
	} {
		value, _ := os.ReadFile(name) // not every kernel has all of them
		settings[name] = string(value)
	}
	return settings
}

// settingsAtStart are read before any story has started a lab.
var settingsAtStart = machineSettings()

// staysInside checks that the lab has changed no setting of the machine, and has no route out. It sends no packet.
func (c *cluster) staysInside(n *node) {
	c.t.Helper()
	if diff := cmp.Diff(settingsAtStart, machineSettings()); diff != "" {
		c.t.Errorf("settings of the machine have changed:\n%s", diff)
	}
	if links := n.must("ip -o route show default"); strings.TrimSpace(links) != "default via 192.0.2.254 dev eth0" {
		c.t.Errorf("the default route of %s does not end at the switch: %s", n.name, links)
	}
	// To connect a UDP socket only looks up the route. The lab's switch has none to this address, which is for documentation.
	if _, err := c.dial(c.t.Context(), "udp", "203.0.113.250:9"); !errors.Is(err, syscall.EHOSTUNREACH) {
		c.t.Errorf("the switch has a default route: got %v, want %v", err, syscall.EHOSTUNREACH)
	}
}

// showSwap lets kubeadm and kubelet see swap, as on a laptop. Real swap would be a setting of the whole machine.
func (n *node) showSwap() {
	n.t.Helper()
	n.write("/etc/lab/swaps", "Filename Type Size Used Priority\n/swapfile file 4194300 0 -2\n")
	n.must("mount --bind /etc/lab/swaps /proc/swaps")
}

// TestLab checks what the other stories take for granted of a power cut and of a new host.
func TestLab(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, w1 := c.boot("cp1"), c.boot("w1")

	w1.write("/etc/kept", "on the root\n")
	w1.write("/var/kept", "on the disk\n")
	sleeper := w1.start("sleep 600")
	w1.powerOff()
	if r := sleeper.wait(); r.code == 0 {
		t.Error("a command has outlived the power")
	}
	_, err := os.Stat(w1.disk("/var/kept"))
	expect.NoError(t, err)

	w1.powerOn()
	if got := cp1.must("ssh w1 cat /etc/kept /var/kept"); got != "on the root\non the disk\n" {
		t.Errorf("after a power cut, the files have %q", got)
	}

	w1.destroy()
	c.boot("w1").must("test ! -e /etc/kept; test ! -e /var/kept; type etcdha age age-keygen kubectl helm etcd etcdctl")
	if got := w1.read("/etc/hostname"); got != "w1\n" {
		t.Errorf("the new host is called %q", got)
	}
}

// runc freezes a container while it starts. A power cut at that moment ends the node all the same, and so does the end of the lab.
func TestFrozenProcessesEnd(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	freeze := "systemctl freeze ssh"
	if c.lab.Cgroups() == "hybrid" {
		freeze = "mkdir /sys/fs/cgroup/freezer/ice; cd $_; systemctl show --value -p MainPID ssh >cgroup.procs; echo FROZEN >freezer.state"
	}
	w1 := c.boot("w1")
	w1.must(freeze)
	c.cutPower([]*node{w1})
	w1.must(freeze)
}
