package e2e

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

// daemon is a process of etcdha, which is stopped at the end of the test.
type daemon struct {
	t     *testing.T
	name  string
	log   string // file
	cmd   *exec.Cmd
	ended chan struct{}
}

// briefLease has flags for a short lease, so that a takeover is fast.
var briefLease = []string{"--leader-elect-lease-duration=6s", "--leader-elect-renew-deadline=4s", "--leader-elect-retry-period=1s"}

// startDaemon starts a daemon with a configuration and the name of an instance.
func startDaemon(t *testing.T, name, config string, flags ...string) *daemon {
	t.Helper()
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	write(t, file, config)
	d := startCommand(t, with([]string{"daemon", "--config=" + file, "--instance=" + name}, flags...)...)
	d.name = name
	return d
}

// startCommand starts etcdha with these arguments.
func startCommand(t *testing.T, args ...string) *daemon {
	t.Helper()
	d := &daemon{t: t, name: args[0], log: filepath.Join(t.TempDir(), "log"), cmd: exec.Command(tool("etcdha"), args...), ended: make(chan struct{})}
	log, err := os.Create(d.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	d.cmd.Stdout, d.cmd.Stderr = log, log
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(d.ended)
		_ = d.cmd.Wait()
	}()
	t.Cleanup(func() {
		d.kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", d.name, d.said())
		}
	})
	return d
}

// said returns the log.
func (d *daemon) said() string {
	data, _ := os.ReadFile(d.log)
	return string(data)
}

// says reports whether a line of the log contains all of these texts.
func (d *daemon) says(all ...string) bool {
	for line := range strings.Lines(d.said()) {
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

// saying returns the condition that a line of the log contains all of these texts.
func (d *daemon) saying(all ...string) func(context.Context) error {
	return func(context.Context) error {
		return wait.That(d.says(all...), "no line in the log of %s has %q; it ends with\n%s", d.name, all, d.lastLines())
	}
}

// lastLines returns the end of the log. A test that fails prints all of it.
func (d *daemon) lastLines() string {
	const most = 5
	lines := strings.Split(strings.TrimSpace(d.said()), "\n")
	return strings.Join(lines[max(0, len(lines)-most):], "\n")
}

func (d *daemon) kill() {
	_ = d.cmd.Process.Kill() // it may have ended
	<-d.ended
}

// askToEnd sends SIGTERM, as systemd and kubelet do.
func (d *daemon) askToEnd() {
	if err := d.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		d.t.Error(err)
	}
}

// hasEnded waits until the process has ended with exit code 0.
func (d *daemon) hasEnded() {
	d.t.Helper()
	select {
	case <-d.ended:
	case <-time.After(2 * time.Minute):
		d.t.Fatalf("%s does not end", d.name)
	}
	if code := d.cmd.ProcessState.ExitCode(); code != 0 {
		d.t.Errorf("%s ended with %d", d.name, code)
	}
}

// hasMetric returns nil if metrics contain a sample or its beginning. Its error lists the samples of that name.
func hasMetric(metrics, sample string) error {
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

// answer returns the response of a daemon at a socket.
func answer(t *testing.T, socket, path string) string {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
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

// tlsKeys returns the section tls of a configuration for the cluster.
func (c *cluster) tlsKeys() string {
	config := c.Config()
	return fmt.Sprintf("{caFile: %q, certFile: %q, keyFile: %q}", config.CACert, config.Cert, config.Key)
}

// endpointList returns the endpoints of the cluster as a YAML list.
func (c *cluster) endpointList() string {
	return `["` + strings.Join(c.Config().Endpoints, `", "`) + `"]`
}
