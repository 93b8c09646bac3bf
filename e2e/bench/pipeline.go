package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// pipeline is a list of commands that run at the same time. Each reads the output of the one before it.
type pipeline [][]string

// running is a pipeline that was started.
type running struct {
	cmds    []*exec.Cmd
	printed []*bytes.Buffer // output of each command, except what the next one reads
}

// start starts all commands or none.
func (p pipeline) start(ctx context.Context, env []string) (*running, error) {
	r := new(running)
	var input *os.File
	for i, argv := range p {
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the programs that make has built or asked for
		printed := new(bytes.Buffer)
		cmd.Stdout, cmd.Stderr, cmd.Env = printed, printed, env
		var err error
		if input, err = connect(cmd, input, i == len(p)-1); err != nil {
			r.kill()
			return nil, fmt.Errorf("run %s: %w", argv[0], err)
		}
		r.cmds, r.printed = append(r.cmds, cmd), append(r.printed, printed)
	}
	return r, nil
}

// connect starts a command that reads input, and returns the input of the next one. This process closes its own ends of
// the pipe, so that a command that ends early also ends the commands before it.
func connect(cmd *exec.Cmd, input *os.File, last bool) (output *os.File, err error) {
	if input != nil {
		cmd.Stdin = input
		defer input.Close()
	}
	if last {
		return nil, cmd.Start()
	}

	output, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer w.Close()
	cmd.Stdout = w

	if err := cmd.Start(); err != nil {
		_ = output.Close() // nothing was written to it
		return nil, err
	}
	return output, nil
}

// wait returns the errors of all commands, because a command that fails can make others fail.
func (r *running) wait() error {
	var errs []error
	for i, cmd := range r.cmds {
		if err := cmd.Wait(); err != nil {
			errs = append(errs, fmt.Errorf("run %s: %w\n%s", strings.Join(cmd.Args, " "), err, r.printed[i]))
		}
	}
	return errors.Join(errs...)
}

func (r *running) kill() {
	for _, cmd := range r.cmds {
		_ = cmd.Process.Kill() // fails if it has ended already
		_ = cmd.Wait()
	}
}

func (r *running) pids() []int {
	var pids []int
	for _, cmd := range r.cmds {
		pids = append(pids, cmd.Process.Pid)
	}
	return pids
}

// cpu returns the CPU time of all commands and of the processes that they started and waited for.
func (r *running) cpu() (total time.Duration) {
	for _, cmd := range r.cmds {
		total += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return total
}
