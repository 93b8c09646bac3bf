//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
)

const containerdState = "/var/lib/containerd"

// A Node is a host of the lab, with a Name and an Address. It must not be powered on or off concurrently.
type Node struct {
	host
	lab     *Lab
	systemd atomic.Pointer[process] // nil while the node is off
}

type process struct {
	*os.Process
	ended chan struct{}
}

// PowerOn boots the node, and waits until containerd answers. Without a disk, it is a new host on which kubeadm has not run.
func (n *Node) PowerOn(ctx context.Context) error {
	if n.IsOn() {
		return fmt.Errorf("%s is already on", n.Name)
	}
	if _, err := os.Stat(n.Disk("/")); errors.Is(err, os.ErrNotExist) {
		if err := cloneContainerd(n.lab.images.cache, n.Disk(containerdState)); err != nil {
			return err
		}
	}
	return n.start(ctx)
}

func (n *Node) start(ctx context.Context) error {
	l := n.lab
	args := []string{"--target", l.switchPID, "--mount", "--pid", "unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork"}
	cmd := exec.Command("nsenter", append(args, part(l.dir, "boot", n.Name, l.switchPID, l.images.pause, l.version.String(), n.Address)...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	log := filepath.Join(l.dir, n.Name+".log")
	announced, err := startPart(cmd, log)
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the reason is in the log
		close(ended)
	}()
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(announced)
	if err != nil {
		return err
	}
	p, _ := os.FindProcess(pid) // it never fails on Linux; the handle is safe from PID reuse
	n.systemd.Store(&process{p, ended})

	err = poll(ctx, func() error {
		// A command that entered earlier could see the machine's files, or be in the way of systemd's cgroups.
		if name, _ := os.ReadFile("/proc/" + announced + "/comm"); string(name) != "systemd\n" {
			return errors.New("systemd does not run")
		}
		if _, err := os.Stat("/proc/" + announced + "/root/run/containerd/containerd.sock"); err != nil {
			return err
		}
		_, err := n.Output(ctx, "systemctl is-active containerd.service && systemctl is-active ssh.service")
		return err
	})
	if err != nil {
		text, _ := os.ReadFile(log)
		return fmt.Errorf("boot %s: %w\n%s", n.Name, err, text)
	}
	return l.flushNeighbour(n.Address)
}

// Install gives the node the programs and the images of another version, for an upgrade. It restarts nothing.
func (n *Node) Install(ctx context.Context, v Version) error {
	found, err := findImages(n.lab.bin, v)
	if err != nil {
		return err
	}
	dir := "/var/lib/lab/" + v.String()
	if err := n.lab.linkPrograms(v, n.Disk(dir)); err != nil {
		return err
	}
	if _, err := n.Output(ctx, fmt.Sprintf("ln -sf %s/* /usr/bin && ln -sf %[1]s/* /usr/local/bin", dir)); err != nil {
		return err
	}
	return n.importImages(ctx, found)
}

// IsOn reports whether the node was powered on, and not off again.
func (n *Node) IsOn() bool { return n.systemd.Load() != nil }

// PowerOff kills every process of the node at once. Its files are kept, including unsynced writes.
func (n *Node) PowerOff() error {
	p := n.systemd.Swap(nil)
	if p != nil {
		if err := p.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) { // the kernel kills the rest of its PID namespace
			return err
		}
	}
	err := n.lab.cgroups.child(n.Name).remove()
	if p != nil && err == nil {
		<-p.ended
	}
	return err
}

// Destroy powers the node off, and removes its files.
func (n *Node) Destroy() error {
	if err := n.PowerOff(); err != nil {
		return err
	}
	layer := filepath.Join("/proc", n.lab.switchPID, "root", n.lab.dir, "upper", n.Name)
	return errors.Join(os.RemoveAll(layer), os.RemoveAll(n.Disk("/")))
}

// Disk maps a path below the node's /var or /root to its path on the machine. It also works while the node is off.
func (n *Node) Disk(path string) string { return filepath.Join(n.lab.dir, "disk", n.Name, path) }
