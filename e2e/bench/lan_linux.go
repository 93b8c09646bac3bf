package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/tied"
)

// hostsOfLAN is the number of hosts, each with one member.
const hostsOfLAN = 3

// lan is a cluster in a network namespace that has no route out. A host is an address in that namespace. Packets to any other
// address of the network are dropped, as they are for a host that is off.
type lan struct {
	*tools
	namespace *os.File
	stop      [hostsOfLAN]func() // ends the member of each host that was started
}

// The addresses are from a range for documentation (RFC 5737).
func hostAddress(host int) string { return fmt.Sprint("192.0.2.", host+1) }

func clientURL(host int) string { return "http://" + hostAddress(host) + ":2379" }

func peerURL(host int) string { return "http://" + hostAddress(host) + ":2380" }

func memberName(host int) string { return fmt.Sprint("m", host+1) }

// ofAllHosts returns a list with commas.
func ofAllHosts(item func(host int) string) string {
	var items []string
	for host := range hostsOfLAN {
		items = append(items, item(host))
	}
	return strings.Join(items, ",")
}

// newNamespace returns a network namespace that lasts while the file is open, or a process is in it.
func newNamespace() (namespace *os.File, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread ends with this goroutine, so nothing else runs in the namespace

		err = unix.Unshare(unix.CLONE_NEWNET)
		if err == nil {
			namespace, err = os.Open("/proc/thread-self/ns/net")
		}
	}()

	<-done
	return namespace, err
}

// inside returns a command that runs in the namespace.
func (l *lan) inside(command ...string) []string {
	return append([]string{"nsenter", fmt.Sprintf("--net=/proc/%d/fd/%d", os.Getpid(), l.namespace.Fd())}, command...)
}

func (l *lan) runInside(ctx context.Context, command ...string) (usage, error) {
	return measure(ctx, pipeline{l.inside(command...)}, environment(l.dir))
}

func (l *lan) ip(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		if _, err := l.runInside(ctx, strings.Fields("ip "+line)...); err != nil {
			return err
		}
	}
	return nil
}

// start returns when all members serve, and the last host has the leader.
func (l *lan) start(ctx context.Context) error {
	// Without ARP, the kernel never learns that an address is missing, and reports no error.
	err := l.ip(ctx, "link set lo up", "link add lan up arp off type veth peer name void", "link set void up",
		"address add 192.0.2.254/24 dev lan")
	if err != nil {
		return err
	}

	for host := range hostsOfLAN {
		if err := l.powerOn(ctx, host); err != nil {
			return err
		}
	}
	return poll(ctx, "the leader", func() bool { return l.moveLeader(ctx, hostsOfLAN-1) == nil })
}

func (l *lan) powerOn(ctx context.Context, host int) error {
	if err := l.ip(ctx, "address add "+hostAddress(host)+" dev lo"); err != nil {
		return err
	}

	command := l.inside(filepath.Join(l.o.bin, "etcd37", "etcd"), "--name", memberName(host), "--data-dir", l.path(memberName(host)),
		"--initial-cluster", ofAllHosts(func(host int) string { return memberName(host) + "=" + peerURL(host) }),
		"--listen-peer-urls", peerURL(host), "--initial-advertise-peer-urls", peerURL(host),
		"--listen-client-urls", clientURL(host), "--advertise-client-urls", clientURL(host))
	etcd := exec.Command(command[0], command[1:]...) //nolint:gosec // what make has built
	etcd.Env = environment(l.dir)
	ended, err := tied.Start(etcd)
	if err != nil {
		return err
	}

	l.stop[host] = func() {
		_ = etcd.Process.Kill() // fails if it has ended already
		<-ended
	}
	return nil
}

func (l *lan) powerOff(ctx context.Context, host int) error {
	l.stop[host]()
	return l.ip(ctx, "address delete "+hostAddress(host)+"/32 dev lo")
}

func (l *lan) moveLeader(ctx context.Context, host int) error {
	status, err := l.runInside(ctx, l.etcdctl, "endpoint", "status", "--endpoints", clientURL(host), "-w", "json")
	if err != nil {
		return err
	}

	var endpoints [1]struct {
		Status struct {
			Header struct {
				MemberID uint64 `json:"member_id"`
			}
		}
	}
	if err := json.Unmarshal(status.output, &endpoints); err != nil {
		return err
	}

	id := strconv.FormatUint(endpoints[0].Status.Header.MemberID, 16)
	_, err = l.runInside(ctx, l.etcdctl, "move-leader", id, "--endpoints", ofAllHosts(clientURL))
	return err
}

func (l *lan) close() error {
	for _, stop := range l.stop {
		if stop != nil {
			stop()
		}
	}
	return l.namespace.Close()
}
