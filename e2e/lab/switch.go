//go:build linux

package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// runSwitch holds the lab: a network namespace with a bridge and no other link, a mount namespace for all mounts, and a PID
// namespace in which those of the nodes are nested. When it is killed, the kernel ends everything and drops all mounts.
func runSwitch(dir string) error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	// The nodes' changes to the root file system. overlayfs refuses a layer that lies inside another one, so they are in memory.
	if err := mountAll(tmpfs(filepath.Join(dir, "upper"), "755")); err != nil {
		return err
	}

	if err := makeBridge(); err != nil {
		return err
	}
	if err := startLoadBalancer(dir); err != nil {
		return err
	}
	if err := announce(); err != nil {
		return err
	}

	for { // the first process of a namespace collects its orphans
		if _, err := unix.Wait4(-1, nil, 0, nil); err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("haproxy has ended: %w", err)
		}
	}
}

func startLoadBalancer(dir string) error {
	controlPlanes := hosts()[:hostsOfAKind]
	config, err := render("files/haproxy.cfg", map[string]any{"Endpoint": Endpoint, "Hosts": controlPlanes})
	if err != nil {
		return err
	}
	name := filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(name, config, 0o644); err != nil {
		return err
	}
	cmd := exec.Command("haproxy", "-db", "-f", name)
	cmd.Stderr = os.Stderr
	return cmd.Start()
}

func makeBridge() error {
	err := ip(append([]string{
		"link set lo up",
		"link add br0 address 02:00:00:00:00:fe type bridge", // without a fixed address, it would change when a node goes
		"address add " + gateway + "/24 dev br0",
		"address add " + loadBalancer + "/24 dev br0",
		"link set br0 up",
		"route add unreachable default",
	}, podRoutes("")...))
	if err != nil {
		return err
	}
	// A setting of this network namespace only. It exists if the kernel has br_netfilter.
	if err := os.WriteFile("/proc/sys/net/bridge/bridge-nf-call-iptables", []byte("0"), 0); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// ip runs commands of ip(8) in the network namespace of this process.
func ip(commands []string) error { return run(strings.Join(commands, "\n")+"\n", "ip", "-batch", "-") }
