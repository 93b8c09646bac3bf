//go:build linux

package nodes

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A node is a host of a lab. Its methods end the test if they fail, except for run, start and wait.
type node struct {
	t             *testing.T
	cluster       *cluster
	host          *lab.Node
	name, address string
	usesSudo      bool // see allowOnlySudo
}

// A result is how a line has ended. The code is -1 if it was killed or did not start.
type result struct {
	code           int
	stdout, stderr string
}

// err returns nil if the line has succeeded, and otherwise all that it has printed.
func (r result) err() error {
	if r.code == 0 {
		return nil
	}
	return fmt.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
}

// A command is a line that was started.
type command struct {
	ended  chan struct{}
	result result
}

// start starts a line of bash as root, in /root. It is killed after commandLimit, or when the test ends.
func (n *node) start(line string) *command {
	ctx, cancel := context.WithTimeout(n.t.Context(), commandLimit)
	var stdout, stderr strings.Builder

	script := "export GOGC=300; " + line // saves a third of the CPU of a short command
	if n.usesSudo {
		script = "runuser -u admin -- sudo KUBECONFIG=$KUBECONFIG bash -c '" + strings.ReplaceAll(script, "'", `'\''`) + "'"
	}
	cmd := n.host.Command(ctx, script)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr

	c := &command{ended: make(chan struct{})}
	began := time.Now()
	err := cmd.Start()

	go func() {
		defer close(c.ended)
		defer cancel()
		if err == nil {
			err = cmd.Wait()
		}
		if exited := errors.As(err, new(*exec.ExitError)); err != nil && (!exited || ctx.Err() != nil) {
			fmt.Fprintln(&stderr, errors.Join(err, ctx.Err()))
		}
		c.result = result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
		n.cluster.logf("%s# %s (exit code %d, %.1fs)", n.name, strings.TrimSpace(line), c.result.code, time.Since(began).Seconds())
	}()
	n.t.Cleanup(func() { <-c.ended })
	return c
}

func (c *command) wait() result {
	<-c.ended
	return c.result
}

func (n *node) run(line string) result { return n.start(line).wait() }

// must runs lines that have to succeed, each of them, and returns their standard output.
func (n *node) must(line string) string {
	n.t.Helper()
	r := n.run("set -e; " + line)
	if err := r.err(); err != nil {
		n.t.Fatalf("%s# %s: %v", n.name, line, err)
	}
	return r.stdout
}

func (n *node) read(path string) string {
	n.t.Helper()
	return n.must("cat " + path)
}

// write writes a file, and makes its directory.
func (n *node) write(path, text string) {
	n.t.Helper()
	expect.NoError(n.t, n.host.WriteFile(n.t.Context(), path, text))
}

// powerOn waits until systemd and containerd run, but not for kubelet or any pod.
func (n *node) powerOn() {
	n.t.Helper()
	defer n.cluster.timed(n.name + ": power on")()
	expect.NoError(n.t, n.host.PowerOn(n.t.Context()))
}

func (n *node) powerOff() {
	n.t.Helper()
	defer n.cluster.timed(n.name + ": power off")()
	expect.NoError(n.t, n.host.PowerOff())
}

// destroy powers the node off, and removes all its files.
func (n *node) destroy() {
	n.t.Helper()
	defer n.cluster.timed(n.name + ": destroy")()
	expect.NoError(n.t, n.host.Destroy())
	n.usesSudo = false
}

// disk returns where the test finds a path of the node that is below /var or /root, also while the node is off.
func (n *node) disk(path string) string { return n.host.Disk(path) }

// allowOnlySudo leaves only the user admin with ssh keys, as on a cloud image. From now on, that user runs each line with sudo.
func (n *node) allowOnlySudo() {
	n.must(`useradd --create-home --password='*' admin; mv .ssh ~admin; chown -R admin ~admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin`)
	n.usesSudo = true
}
