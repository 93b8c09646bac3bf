//go:build !linux

// Package tied starts child processes that end when this process ends, even if this process is killed and cannot clean up.
// The children have no terminal, so they cannot block on a prompt.
package tied

import (
	"os/exec"
	"syscall"
)

// supervise is a shell script that runs its arguments as a command. The script kills the command when standard input
// closes, which happens when this process dies.
const supervise = `exec 3<&0; "$@" </dev/null 3<&- & child=$!
(cat <&3 >/dev/null; kill -9 $child) & watch=$!
wait $child; status=$?; kill $watch; exit $status`

// Start starts a command and returns a channel that is closed when the command has exited. The command runs under a shell
// script that kills it when this process dies.
func Start(cmd *exec.Cmd) (ended <-chan struct{}, err error) {
	cmd.Args = append([]string{"sh", "-c", supervise, "sh", cmd.Path}, cmd.Args[1:]...)
	path, err := exec.LookPath("sh")
	if err != nil {
		return nil, err
	}
	cmd.Path = path
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	if _, err := cmd.StdinPipe(); err != nil { // cmd keeps the pipe open until Wait returns
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ignore the error: the child's log shows why the child exited
		close(done)
	}()
	return done, nil
}
