package throwaway

import (
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/tied"
)

// process is a child process that ends when this process ends.
type process struct {
	cmd       *exec.Cmd
	done      chan struct{}
	isStopped atomic.Bool // kill has ended the child
}

// start runs the command in args, and sends its output to log. The command's environment consists of PATH, TMPDIR and env.
func start(args, env []string, log *os.File) (*process, error) {
	cmd := exec.Command(args[0], args[1:]...) //nolint:gosec // the caller's own etcd
	cmd.Stdout = log
	cmd.Stderr = log

	// Do not pass on this process's environment. It may contain secrets, and etcd would read flags from it.
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + os.TempDir()}, env...)

	wait, err := tied.Start(cmd)
	if err != nil {
		return nil, err
	}

	p := &process{cmd: cmd, done: make(chan struct{})}
	go func() {
		<-wait
		close(p.done)
	}()
	return p, nil
}

// exited reports whether the child is not running. A nil process stands for a child that was never started.
func (p *process) exited() bool {
	if p == nil {
		return true
	}
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill ends the child and waits until it has exited. It does nothing for a nil process.
func (p *process) kill() {
	if p == nil {
		return
	}

	if !p.exited() {
		p.isStopped.Store(true)
	}
	_ = p.cmd.Process.Kill() // fails if the child has already exited
	<-p.done
}

// wasKilled reports whether the kernel or another program has killed the child. A crash that is caused by bad data does not
// count, because etcd then exits with a code.
func (p *process) wasKilled() bool {
	if p == nil || !p.exited() || p.isStopped.Load() {
		return false
	}

	status, _ := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	const byShell = 128 + int(syscall.SIGKILL) // the exit code of a wrapper script whose etcd was killed
	return status.Signaled() || status.ExitStatus() == byShell
}

// exitDelay is how long a large process may take to exit after its connections have closed.
const exitDelay = 2 * time.Second

// Killed returns an [ErrHost] if the kernel or another program has killed a member, and nil otherwise. Call it after a
// failure. It waits briefly for a member that is still exiting.
func (c *Cluster) Killed() error {
	for range exitDelay / pollInterval {
		isRunning := false
		for _, m := range c.Members {
			isRunning = isRunning || !m.process.exited()
			if m.process.wasKilled() {
				return fail.WithHint(&hostError{fmt.Errorf("the temporary etcd %s was killed (%s)", m.Name, m.process.cmd.ProcessState)},
					"this says nothing about the backup. The host may have run out of memory: %s",
					advice.Command("journalctl -k | grep -i oom"))
			}
		}

		if !isRunning {
			break
		}
		time.Sleep(pollInterval)
	}
	return nil
}
