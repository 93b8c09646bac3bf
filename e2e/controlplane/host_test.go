//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"net/http"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// host is a machine of the lab, with a kubelet.
type host struct {
	t       *testing.T
	name    string
	address string
	dir     string // for sockets and logs, the same path in the lab and on the host
	cmd     *exec.Cmd
	rpc     *rpc.Client

	endsQuickly bool // see endQuickly
}

var commands atomic.Int64 // numbers the logs of commands

// newHost boots a host, which is removed at the end of the test.
func newHost(t *testing.T, name, address string) *host {
	t.Helper()
	h := &host{t: t, name: name, address: address, dir: t.TempDir()}
	log, err := os.Create(h.log("host"))
	expect.NoError(t, err)
	defer log.Close()

	h.cmd = exec.Command(os.Args[0])
	h.cmd.Stdout, h.cmd.Stderr = log, log
	h.cmd.Env = append(os.Environ(), partVariable+"=host", "HOST_DIR="+h.dir, "HOST_NAME="+name)
	h.cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWUTS,
		Setpgid:    true, // see prefer
	}
	expect.NoError(t, h.cmd.Start())
	t.Cleanup(h.stop)

	expect.NoError(t, ip(
		fmt.Sprintf("link add %s type veth peer name eth0 netns %d", h.port(), h.cmd.Process.Pid),
		"link set "+h.port()+" master "+bridge+" up",
	))

	wait.Until(t, name+" is up", func(context.Context) error {
		h.rpc, err = rpc.Dial("unix", filepath.Join(h.dir, "socket"))
		return err
	})
	expect.NoError(t, h.call("Boot", address, nil))
	h.installSystemctl()
	return h
}

func (h *host) log(name string) string { return filepath.Join(h.dir, name+".log") }

// port returns the name of the host's port on the bridge.
func (h *host) port() string { return "p" + strings.ReplaceAll(h.address, ".", "") }

// These are values of nice. Each step of five triples the share of the processor.
// The daemons have the tightest limits, and use little of it.
const (
	niceOfAudit   = -5
	niceOfDaemons = -10
)

// prefer gives hosts a larger share of the processor than other tests get, for tests that measure how long a
// takeover takes. Nothing may run on them yet.
func prefer(t *testing.T, nice int, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		expect.NoError(t, unix.Setpriority(unix.PRIO_PGRP, h.cmd.Process.Pid, nice))
	}
}

// stop removes the host.
func (h *host) stop() {
	if h.rpc != nil {
		_ = h.rpc.Close()
	}
	_ = h.cmd.Process.Kill() // it is the first process of its namespace, so all others end, too
	_ = h.cmd.Wait()
	_ = ip("link del " + h.port()) // the kernel would remove it later
	if h.t.Failed() {
		h.keepLogs()
	}
}

// keepLogs copies the logs to the directory of go test -artifacts.
func (h *host) keepLogs() {
	names, _ := filepath.Glob(filepath.Join(h.dir, "*.log"))
	for _, name := range names {
		if data, err := os.ReadFile(name); err == nil {
			_ = os.WriteFile(filepath.Join(h.t.ArtifactDir(), h.name+"-"+filepath.Base(name)), data, 0o600)
		}
	}
}

// in returns the host for a subtest, so that failures belong to the subtest.
func (h *host) in(t *testing.T) *host {
	same := *h
	same.t = t
	return &same
}

// call sends a request to the host; see hostServer.
func (h *host) call(method string, args, reply any) error {
	if reply == nil {
		reply = new(struct{})
	}
	if err := h.rpc.Call("Host."+method, args, reply); err != nil {
		return fmt.Errorf("%s: %s: %w", h.name, method, err)
	}
	return nil
}

// path returns the path in the lab of a file of the host.
func (h *host) path(name string) string {
	return filepath.Join("/proc", strconv.Itoa(h.cmd.Process.Pid), "root", name)
}

func (h *host) read(name string) string {
	h.t.Helper()
	data, err := os.ReadFile(h.path(name))
	expect.NoError(h.t, err)
	return string(data)
}

// write writes a file atomically, as kubeadm and editors do.
func (h *host) write(name, data string) {
	h.t.Helper()
	file := h.path(name)
	expect.NoError(h.t, os.MkdirAll(filepath.Dir(file), 0o700))
	temporary := filepath.Join(filepath.Dir(file), ".new-"+filepath.Base(file))
	expect.NoError(h.t, os.WriteFile(temporary, []byte(data), 0o600))
	expect.NoError(h.t, os.Rename(temporary, file))
}

// command is a command that runs on a host.
type command struct {
	h         *host
	line      string
	pid       int
	out, errs string // files
}

// start runs a command on the host.
func (h *host) start(args ...string) *command {
	h.t.Helper()
	name := fmt.Sprintf("%03d-%s", commands.Add(1), filepath.Base(args[0]))
	c := &command{h: h, line: strings.Join(args, " "), out: h.log(name + ".out"), errs: h.log(name + ".err")}
	expect.NoError(h.t, h.call("Start", StartArgs{Args: args, Stdout: c.out, Stderr: c.errs}, &c.pid))
	return c
}

// result is the result of a command.
type result struct {
	line           string
	code           int // -1 if it was killed
	stdout, stderr string
}

func (r result) String() string {
	return fmt.Sprintf("%s: exit %d\n%s%s", r.line, r.code, r.stdout, r.stderr)
}

// err returns the result as an error, or nil if the command has succeeded.
func (r result) err() error { return wait.That(r.code == 0, "%v", r) }

// contains returns an error that shows the end of a text, unless the text has all parts.
func contains(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("no %q in:\n%s", part, tail(text))
		}
	}
	return nil
}

// tail returns as much of the end of a text as a message should show.
func tail(text string) string { return text[max(0, len(text)-2000):] }

// wait returns when the command has ended.
func (c *command) wait() result {
	c.h.t.Helper()
	r := result{line: c.h.name + "# " + c.line}
	expect.NoError(c.h.t, c.h.call("Wait", c.pid, &r.code))
	r.stdout, r.stderr = c.stdout(), c.stderr()
	return r
}

// ended reports whether the command has ended.
func (c *command) ended() bool {
	var ended bool
	expect.NoError(c.h.t, c.h.call("Ended", c.pid, &ended))
	return ended
}

func (c *command) stdout() string { data, _ := os.ReadFile(c.out); return string(data) }
func (c *command) stderr() string { data, _ := os.ReadFile(c.errs); return string(data) }

func (c *command) signal(s syscall.Signal) {
	_ = c.h.call("Signal", SignalArgs{c.pid, s}, nil) // it may have ended
}

// run runs a command on the host.
func (h *host) run(args ...string) result {
	h.t.Helper()
	return h.start(args...).wait()
}

// must runs a command on the host, which has to succeed.
func (h *host) must(args ...string) result {
	h.t.Helper()
	r := h.run(args...)
	if r.code != 0 {
		h.t.Fatal(r)
	}
	return r
}

// probe returns an error unless a URL answers a request from the host with 200.
func (h *host) probe(t *testing.T, url string) error {
	t.Helper()
	var status int
	expect.NoError(t, h.call("Probe", url, &status))
	return wait.That(status == http.StatusOK, "%s: status %d", url, status)
}

// checkEtcd returns an error unless etcdctl on the host finds these members healthy.
func (h *host) checkEtcd(members ...*host) error {
	h.t.Helper()
	return h.run(append([]string{tool("etcd37/etcdctl"), "endpoint", "health"}, etcdFlags(members...)...)...).err()
}

// runs returns all containers that kubelet has ever run on the host.
func (h *host) runs() []Run {
	h.t.Helper()
	var all []Run
	expect.NoError(h.t, h.call("Runs", struct{}{}, &all))
	return all
}

// Run is one process of a container.
type Run struct {
	File, Container string
	PID             int // on the host
	Args            []string
	Started         time.Time
	Ended           time.Time // zero while it lives
}

// list returns the names in a directory of the host.
func (h *host) list(dir string) []string {
	h.t.Helper()
	entries, err := os.ReadDir(h.path(dir))
	expect.NoError(h.t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}
