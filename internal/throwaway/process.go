package throwaway

import (
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/tied"
)

// process is a child that ends with this process.
type process struct {
	cmd       *exec.Cmd
	done      chan struct{}
	isStopped atomic.Bool // by kill
}

// start runs args with output to log and, beside what any process needs, env in
// its environment.
func start(args, env []string, log *os.File) (*process, error) {
	cmd := exec.Command(args[0], args[1:]...) //nolint:gosec // the caller's own etcd
	cmd.Stdout, cmd.Stderr = log, log
	// etcd also reads its flags from the environment, and ours may contain secrets.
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

// exited reports whether the child does not run. A nil process never started.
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

// kill ends the child and waits until it is gone. A nil process never started.
func (p *process) kill() {
	if p == nil {
		return
	}
	if !p.exited() {
		p.isStopped.Store(true)
	}
	_ = p.cmd.Process.Kill() // fails if it has ended already
	<-p.done
}

// wasKilled reports whether the kernel or another program has ended the child. Data that make etcd crash give an exit code instead.
func (p *process) wasKilled() bool {
	if p == nil || !p.exited() || p.isStopped.Load() {
		return false
	}
	status, _ := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	const byShell = 128 + int(syscall.SIGKILL) // a script around etcd
	return status.Signaled() || status.ExitStatus() == byShell
}

// exitDelay is how long after the end of its connections the exit of a large process can be seen.
const exitDelay = 2 * time.Second

// Killed returns an [ErrHost] if a member was ended from outside, and otherwise nil. It is called after a failure, and waits
// briefly for a member that is still exiting.
func (c *Cluster) Killed() error {
	for range exitDelay / pollInterval {
		isRunning := false
		for _, m := range c.Members {
			isRunning = isRunning || !m.process.exited()
			if m.process.wasKilled() {
				return fail.WithHint(&hostError{fmt.Errorf("the temporary etcd %s was killed (%s)", m.Name, m.process.cmd.ProcessState)},
					"this says nothing about the backup. The host may have run out of memory: journalctl -k | grep -i oom")
			}
		}
		if !isRunning {
			break
		}
		time.Sleep(pollInterval)
	}
	return nil
}
