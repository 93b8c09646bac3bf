// Package tied starts child processes that end when this process ends, even if this process is killed and cannot clean up.
// The children have no terminal, so they cannot block on a prompt.
package tied

import (
	"os/exec"
	"runtime"
	"syscall"
)

// Start starts a command and returns a channel that is closed when the command has exited.
//
// The parent-death signal kills the child when this process dies. The kernel sends that signal when the forking thread
// ends, so Start keeps the thread alive for as long as the child runs.
func Start(cmd *exec.Cmd) (ended <-chan struct{}, err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}

	started := make(chan error)
	done := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // the child's log shows why it exited
			close(done)
		}
	}()

	return done, <-started
}
