//go:build linux

// Package lab runs real kubeadm nodes on one machine, without Docker and without a registry. A node boots systemd in namespaces
// and cgroups of its own, and runs Debian's containerd, runc and sshd, and kubelet.
//
// A lab changes no setting of the machine, and has no route to it or beyond. Any number of labs can run at once. A lab ends with
// the process that started it, also if that is killed. It needs root; docs/lab.md has the rest.
//
// The lab executes the running binary again for its own processes, so main or TestMain must call [RunPart] first.
package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// home holds the cache of images, and a directory for each lab. containerd cannot keep its layers on an overlay, and fsync
// does nothing on a tmpfs, so it must be on a real disk.
const home = "/var/cache/etcdha-lab"

// A Lab is a network with a load balancer, in which nodes can boot. Different nodes may be used concurrently.
type Lab struct {
	bin     string
	version Version
	dir     string
	cgroups cgroups
	images  images
	nodes   []*Node

	keeper    *exec.Cmd
	lifeline  io.Closer // the keeper ends the lab when this is closed
	switchPID string
}

// Start starts a lab without nodes. bin is the directory in which make has built etcdha, etcd, helm and Kubernetes.
func Start(ctx context.Context, bin string, v Version) (*Lab, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the lab needs root")
	}

	l := &Lab{bin: bin, version: v}
	for _, h := range hosts() {
		l.nodes = append(l.nodes, &Node{host: h, lab: l})
	}
	var err error
	l.images, err = findImages(bin, v)
	if err != nil {
		return nil, err
	}

	// While this lock is held, no other lab fills the cache, or takes the new directory for an abandoned one.
	lock, err := lockHome()
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	removeAbandoned()

	if err := l.open(); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if err := l.cacheImages(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("make the images: %w", err), l.Close())
	}
	return l, nil
}

func (l *Lab) open() (err error) {
	l.dir, err = os.MkdirTemp(home, labPrefix)
	if err != nil {
		return err
	}
	if err := l.fillDirectory(); err != nil {
		return err
	}
	l.cgroups, err = planCgroups(l.dir)
	if err != nil {
		return err
	}
	if err := l.startKeeper(); err != nil {
		return err
	}
	return l.cgroups.create()
}

func (l *Lab) fillDirectory() error {
	for _, name := range []string{"disk", "share", "upper"} {
		if err := os.Mkdir(filepath.Join(l.dir, name), 0o755); err != nil {
			return err
		}
	}
	if err := l.linkPrograms(l.version, filepath.Join(l.dir, "bin")); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := linkOrCopy(self, l.Executable()); err != nil {
		return err
	}
	return run("", "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "lab", "-f", filepath.Join(l.dir, "key"))
}

// linkPrograms puts the programs of a version into dir. With links of its own, a lab is not affected by a build while it runs.
func (l *Lab) linkPrograms(v Version, dir string) error {
	errs := []error{mkdirs(dir)}
	for _, name := range v.programs() {
		errs = append(errs, linkOrCopy(filepath.Join(l.bin, name), filepath.Join(dir, filepath.Base(name))))
	}
	return errors.Join(errs...)
}

func (l *Lab) startKeeper() error {
	line := part(l.dir, "keeper")
	cmd := exec.Command(line[0], line[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a signal to the owner's process group must not reach it
	var err error
	l.lifeline, err = cmd.StdinPipe()
	if err != nil {
		return err
	}
	l.switchPID, err = startPart(cmd, filepath.Join(l.dir, "keeper.log"))
	if cmd.Process != nil {
		l.keeper = cmd
	}
	return err
}

// startPart starts a process of the lab, and returns the process id that it prints when it is ready.
func startPart(cmd *exec.Cmd, logName string) (string, error) {
	log, err := os.Create(logName)
	if err != nil {
		return "", err
	}
	defer log.Close()

	r, w, err := os.Pipe()
	if err != nil {
		return "", err
	}
	defer r.Close()

	cmd.Stdout, cmd.Stderr = w, log
	if err := errors.Join(cmd.Start(), w.Close()); err != nil {
		return "", err
	}

	pid, err := bufio.NewReader(r).ReadString('\n')
	if err != nil {
		reason, _ := io.ReadAll(io.NewSectionReader(log, 0, 1<<16))
		return "", fmt.Errorf("%s: ended early: %s", cmd, reason)
	}
	return strings.TrimSpace(pid), nil
}

// Close ends every process of the lab, and removes its files and cgroups.
func (l *Lab) Close() error {
	if l.keeper != nil {
		_ = l.lifeline.Close()
		_ = l.keeper.Wait() // if it has failed, remove fails in the same way
	}
	if l.dir == "" {
		return nil
	}
	return remove(l.dir)
}

// Version returns the version that a new host has.
func (l *Lab) Version() Version { return l.version }

// Share returns the directory of the machine that is /share on every node.
func (l *Lab) Share() string { return filepath.Join(l.dir, "share") }

// Executable returns a copy of the running binary, in a directory that only root can enter and that is removed with the lab.
func (l *Lab) Executable() string { return filepath.Join(l.dir, "self") }

// Cgroups returns the layout of the machine's cgroups, which the nodes have too: "v2" or "hybrid".
func (l *Lab) Cgroups() string {
	if l.cgroups.onlyV2() {
		return "v2"
	}
	return "hybrid"
}

// Node returns one of cp1 to cp9 and w1 to w9. It is off until it is powered on.
func (l *Lab) Node(name string) (*Node, error) {
	for _, n := range l.nodes {
		if n.Name == name {
			return n, nil
		}
	}
	return nil, fmt.Errorf("unknown node %q: the lab has cp1 to cp9 and w1 to w9", name)
}
