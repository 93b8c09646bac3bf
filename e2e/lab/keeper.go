//go:build linux

package lab

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/filelock"
)

// labPrefix begins the name of each lab's directory, and of its cgroups.
const labPrefix = "etcdha-lab-"

// runKeeper starts the switch, and cleans up when the owner of the lab closes its input, as the kernel does for a killed process.
// It stays outside of the lab's namespaces and cgroups, and locks the lab's directory while it runs.
func runKeeper(dir string) error {
	lock, err := filelock.Open(dir, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer lock.Close()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()

	line := part(dir, "switch")
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return errors.Join(cmd.Process.Kill(), removeCgroups(dir)) } // that thaws frozen processes
	// The kernel sends Pdeathsig when this thread ends.
	runtime.LockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); ctx.Err() == nil {
		return errors.Join(err, remove(dir))
	}
	return remove(dir)
}

// remove removes the cgroups and the files of a lab whose processes have been killed.
func remove(dir string) error {
	if err := removeCgroups(dir); err != nil {
		return err
	}
	return os.RemoveAll(dir)
}

func removeCgroups(dir string) error {
	groups, err := loadCgroups(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return groups.remove()
}

// removeAbandoned cleans up after labs whose keeper was killed. If that fails, the next lab tries again.
func removeAbandoned() {
	dirs, _ := filepath.Glob(filepath.Join(home, labPrefix+"*"))
	for _, dir := range dirs {
		if lock, err := filelock.Open(dir, os.O_RDONLY); err == nil {
			_ = remove(dir)
			_ = lock.Close()
		}
	}
}

// lockHome waits until no other lab is starting, in any process.
func lockHome() (*os.File, error) {
	if err := os.MkdirAll(home, 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(home)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
