//go:build linux

package controlplane

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

const bridge = "lab0"

// enterLab runs this binary again, as the first process of a namespace, and
// returns its exit code. The kernel ends the lab when this process ends.
func enterLab() (int, error) {
	runtime.LockOSThread() // the parent-death signal is sent when the thread ends
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGQUIT, unix.SIGTERM, unix.SIGINT) // the lab prints the stacks after a timeout of go test

	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), partVariable+"=lab")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
		Pdeathsig:  unix.SIGKILL,
	}
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("make namespaces, which takes root on Linux: %w", err)
	}

	go func() {
		for s := range signals {
			_ = cmd.Process.Signal(s)
		}
	}()

	var exit *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &exit) {
		return 0, err
	}
	return cmd.ProcessState.ExitCode(), nil
}

// openLab creates the bridge for the hosts. Its address is reserved for documentation (RFC 5737).
func openLab() error {
	if err := ownProc(); err != nil {
		return err
	}
	return ip("link set lo up", "link add "+bridge+" type bridge", "link set "+bridge+" up", "addr add 192.0.2.1/24 dev "+bridge)
}

// newNetwork returns the first three bytes of a test's own network, in the shared address space of RFC 6598. Its first
// address is for the clients.
//
// A test has the same network in every run: etcd derives the ids of members, and so their order, from their addresses.
func newNetwork(t *testing.T) string {
	t.Helper()
	sum := crc32.ChecksumIEEE([]byte(t.Name()))
	network := fmt.Sprintf("100.%d.%d", 64+sum>>8%64, sum%256)
	expect.NoError(t, ip("addr add "+network+".1/24 dev "+bridge)) // fails if the names of two running tests have the same sum
	t.Cleanup(func() { expect.NoError(t, ip("addr del "+network+".1/24 dev "+bridge)) })
	return network
}

// ownProc mounts a /proc for the processes of this namespace, and keeps all mounts in the namespace.
func ownProc() error {
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return os.NewSyscallError("mount / private", err)
	}
	return os.NewSyscallError("mount /proc", unix.Mount("proc", "/proc", "proc", 0, ""))
}

// ip runs commands of ip(8).
func ip(lines ...string) error {
	for _, line := range lines {
		if _, err := output("sh", "-c", "ip "+line); err != nil {
			return err
		}
	}
	return nil
}
