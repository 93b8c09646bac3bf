//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// All addresses are from the ranges for documentation (RFC 5737): hosts in 192.0.2.0/24, Pods in 198.51.100.0/24, and Services in
// 203.0.113.0/24.
const (
	// Endpoint is the load balancer. It passes connections to the ready apiservers on port 6443 or 7443 of cp1 to cp9.
	Endpoint = loadBalancer + ":6443"

	loadBalancer = "192.0.2.20"
	gateway      = "192.0.2.254"

	hostsOfAKind = 9
	podsOfAHost  = 12
)

// A host is the place of a node in the network.
type host struct {
	Name    string
	Address string
	number  int
}

// hosts returns cp1 to cp9 at 192.0.2.1 to 9, and w1 to w9 at 192.0.2.11 to 19.
func hosts() []host {
	var all []host
	for kind, prefix := range []string{"cp", "w"} {
		for i := 1; i <= hostsOfAKind; i++ {
			number := 10*kind + i
			all = append(all, host{Name: fmt.Sprint(prefix, i), Address: fmt.Sprint("192.0.2.", number), number: number})
		}
	}
	return all
}

// OtherAddress returns the one of its two addresses that the host does not use. A node gets the value of its Address when it boots.
// The load balancer knows both, but /etc/hosts and the routes to Pods know only the first.
func (h host) OtherAddress() string {
	if first := fmt.Sprint("192.0.2.", h.number); first != h.Address {
		return first
	}
	return fmt.Sprint("192.0.2.", 100+h.number)
}

func (h host) pod(i int) string { return fmt.Sprint("198.51.100.", podsOfAHost*h.number+i) }

// FirstPod and LastPod are the range of addresses for the host's Pods.
func (h host) FirstPod() string { return h.pod(0) }
func (h host) LastPod() string  { return h.pod(podsOfAHost - 1) }

// podRoutes returns the routes to the Pods of all hosts but one. They take the place of a CNI daemon.
func podRoutes(except string) []string {
	var routes []string
	for _, h := range hosts() {
		for i := 0; i < podsOfAHost && h.Name != except; i += 4 {
			routes = append(routes, fmt.Sprintf("route add %s/30 via %s", h.pod(i), h.Address))
		}
	}
	return routes
}

// plugIn connects the network namespace of this process, which is the first of its node, to the switch.
func (h host) plugIn(switchPID string) error {
	onSwitch := "--net=/proc/" + switchPID + "/ns/net"
	_ = run("", "nsenter", onSwitch, "ip", "link", "delete", h.Name) // the kernel may not yet have removed the link of the last boot
	mac := fmt.Sprintf("02:00:00:00:00:%02x", h.number)
	link := fmt.Sprintf("link add %s master br0 up type veth peer name eth0 address %s netns 1\n", h.Name, mac)
	if err := run(link, "nsenter", onSwitch, "ip", "-batch", "-"); err != nil {
		return err
	}
	return ip(append([]string{
		"address add " + h.Address + "/24 dev eth0",
		"link set eth0 up",
		"route add default via " + gateway, // kubeadm and kubelet choose their address by the default route; it ends at the switch
	}, podRoutes(h.Name)...))
}

// flushNeighbour ends all pending ARP lookups of an address. After its last unanswered request, Linux waits for a second and then fails
// all connections to the address with "no route to host". Unlike a real host, a node can boot within that second.
func (l *Lab) flushNeighbour(address string) error {
	flush := func(pid any) error {
		return run("", "nsenter", fmt.Sprintf("--net=/proc/%v/ns/net", pid), "ip", "neighbour", "flush", "to", address, "nud", "incomplete")
	}
	for _, n := range l.nodes {
		if p := n.systemd.Load(); p != nil {
			_ = flush(p.Pid) // the node may lose its power at this moment
		}
	}
	return flush(l.switchPID)
}

// DialContext connects from the switch to an IP address and a port in the lab.
func (l *Lab) DialContext(ctx context.Context, network, address string) (conn net.Conn, err error) {
	// For a name, the dialer would use the machine's resolver, and other threads.
	if _, err := netip.ParseAddrPort(address); err != nil {
		return nil, fmt.Errorf("dial %s: %w", address, err)
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		var outside *os.File
		if outside, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return
		}
		defer outside.Close()
		if err = enterNetwork(l.switchPID); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
		}
		if unix.Setns(int(outside.Fd()), unix.CLONE_NEWNET) == nil { // otherwise the thread ends with this goroutine
			runtime.UnlockOSThread()
		}
	}()

	<-done
	return conn, err
}

// enterNetwork moves this thread to the network namespace of a process.
func enterNetwork(pid string) error {
	f, err := os.Open("/proc/" + pid + "/ns/net")
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Setns(int(f.Fd()), unix.CLONE_NEWNET)
}
