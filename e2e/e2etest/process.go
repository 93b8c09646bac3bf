package e2etest

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Process is a process of etcdha, which is stopped at the end of the test.
type Process struct {
	T     *testing.T
	Name  string
	log   string // file
	Cmd   *exec.Cmd
	Ended chan struct{}
}

// BriefLease has flags for a short lease, so that a takeover is fast.
var BriefLease = []string{"--leader-elect-lease-duration=6s", "--leader-elect-renew-deadline=4s", "--leader-elect-retry-period=1s"}

// StartDaemon starts a daemon with a configuration and the name of an instance.
func StartDaemon(t *testing.T, name, config string, flags ...string) *Process {
	t.Helper()
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	WriteFile(t, file, config)
	p := StartEtcdha(t, With([]string{"daemon", "--config=" + file, "--instance=" + name}, flags...)...)
	p.Name = name
	return p
}

// StartEtcdha starts etcdha with these arguments.
func StartEtcdha(t *testing.T, args ...string) *Process {
	t.Helper()
	return StartProcess(t, exec.Command(Tool("etcdha"), args...))
}

// StartProcess starts a command, whose first argument names it.
func StartProcess(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	p := &Process{T: t, Name: cmd.Args[1], log: filepath.Join(t.TempDir(), "log"), Cmd: cmd, Ended: make(chan struct{})}
	log, err := os.Create(p.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()

	p.Cmd.Stdout, p.Cmd.Stderr = log, log
	if err := p.Cmd.Start(); err != nil {
		t.Fatal(err)
	}

	go func() {
		defer close(p.Ended)
		_ = p.Cmd.Wait()
	}()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", p.Name, p.Log())
		}
	})
	return p
}

// Log returns the log.
func (p *Process) Log() string {
	data, _ := os.ReadFile(p.log)
	return string(data)
}

// Says reports whether a line of the log contains all of these texts.
func (p *Process) Says(all ...string) bool {
	for line := range strings.Lines(p.Log()) {
		n := 0
		for _, part := range all {
			if strings.Contains(line, part) {
				n++
			}
		}
		if n == len(all) {
			return true
		}
	}
	return false
}

// Saying is like [Process.Says], but returns a condition for [wait.Until].
func (p *Process) Saying(all ...string) func(context.Context) error {
	return func(context.Context) error {
		return wait.That(p.Says(all...), "no line in the log of %s has %q; it ends with\n%s", p.Name, all, p.LastLines())
	}
}

// LastLines returns the end of the log. A test that fails prints all of it.
func (p *Process) LastLines() string {
	const most = 5
	lines := strings.Split(strings.TrimSpace(p.Log()), "\n")
	return strings.Join(lines[max(0, len(lines)-most):], "\n")
}

// Kill sends SIGKILL, and waits for the end of the process.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // it may have ended
	<-p.Ended
}

// AskToEnd sends SIGTERM, as systemd and kubelet do.
func (p *Process) AskToEnd() {
	if err := p.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		p.T.Error(err)
	}
}

// UntilEnded waits until the process has ended with exit code 0.
func (p *Process) UntilEnded() {
	p.T.Helper()
	select {
	case <-p.Ended:
	case <-time.After(2 * time.Minute):
		p.T.Fatalf("%s does not end", p.Name)
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
		p.T.Errorf("%s ended with %d", p.Name, code)
	}
}

// HasMetric returns nil if metrics contain a sample or its beginning. Its error lists the samples of that name.
func HasMetric(metrics, sample string) error {
	if strings.Contains(metrics, sample) {
		return nil
	}
	name := sample[:strings.IndexAny(sample+" ", "{ ")]
	var found []string
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, name) {
			found = append(found, line)
		}
	}
	if len(found) == 0 {
		return fmt.Errorf("%s is missing in an answer that begins with %.200q", name, metrics)
	}
	return fmt.Errorf("want %s, got\n%s", sample, strings.Join(found, ""))
}

// GetFromSocket returns the response of a daemon at a socket.
func GetFromSocket(t *testing.T, socket, path string) string {
	t.Helper()
	client := &http.Client{
		Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}},
	}
	got, err := client.Get("http://localhost" + path)
	if err != nil {
		t.Fatal(err)
	}
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
