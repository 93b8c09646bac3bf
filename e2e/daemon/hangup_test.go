package daemon

import (
	"context"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// hangupYAML has a cluster that does not exist: a daemon runs without it.
const hangupYAML = `
stores: {local: {url: backups}}
clusters:
- name: production
  endpoints: ["http://127.0.0.1:1"]
  tls: {insecureTransport: true}
  stores: [local]
  jobs: {snapshot: {schedule: "@yearly"}}
`

// startHangUp starts etcdha with SIGHUP ignored, as nohup does. Otherwise, a signal could end the process
// before its first line.
func startHangUp(t *testing.T, args ...string) *e2etest.Process {
	t.Helper()
	signal.Ignore(syscall.SIGHUP) // inherited by the child
	defer signal.Reset(syscall.SIGHUP)
	return e2etest.StartEtcdha(t, args...)
}

// hangUp sends SIGHUPs until a condition is true or the process has ended.
func hangUp(d *e2etest.Process, what string, until func() bool) {
	d.T.Helper()
	wait.Until(d.T, what, func(context.Context) error {
		for range 50 {
			_ = d.Cmd.Process.Signal(syscall.SIGHUP) // fails if the process has ended
		}
		select {
		case <-d.Ended:
			return nil
		default:
			return wait.That(until(), "the process runs, and its log ends with\n%s", d.LastLines())
		}
	})
}

func never() bool { return false }

// A daemon that gets SIGHUPs from its start to its end reloads its configuration and ends in order.
func TestDaemonWithManyHangups(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "etcdha.yaml")
	e2etest.WriteFile(t, file, hangupYAML)
	if err := os.Mkdir(filepath.Join(dir, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	const again = "reading the configuration again: SIGHUP"
	for range 5 {
		d := startHangUp(t, "daemon", "--config="+file)
		hangUp(d, "the daemon reloads the file", func() bool { return strings.Count(d.Log(), again) > 3 })
		d.AskToEnd()
		hangUp(d, "it ends", never)
		d.UntilEnded()
		if said := d.Log(); !strings.Contains(said, again) || !strings.Contains(said, "the daemon has ended") {
			t.Fatalf("the daemon did not reload and end in order:\n%s", said)
		}
	}
}

// SIGHUP ends any other command in order, also a run of a single job, however many signals arrive. A command
// that was started by nohup continues.
func TestHangupEndsOtherCommands(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // a caught signal has its default action in a child, even if nohup runs the tests
	defer signal.Reset(syscall.SIGHUP)

	for name, args := range map[string][]string{"once": {"daemon", "--once=snapshot"}, "check": {"daemon", "check"}} {
		file, asked := askedCluster(t)
		d := e2etest.StartEtcdha(t, append(args, "--config="+file)...)
		<-asked // it has begun
		hangUp(d, name+" ends", never)
		<-d.Ended
		if code := d.Cmd.ProcessState.ExitCode(); code != 130 {
			t.Errorf("%s ended with %d after SIGHUP:\n%s", name, code, d.Log())
		}
	}

	file, asked := askedCluster(t)
	d := startHangUp(t, "daemon", "--once=snapshot", "--config="+file)
	<-asked
	hangUp(d, "it connects again", func() bool {
		select {
		case <-asked:
			return true
		default:
			return false
		}
	})

	d.AskToEnd()
	<-d.Ended
	if code := d.Cmd.ProcessState.ExitCode(); code != 130 {
		t.Errorf("started by nohup, it ended with %d:\n%s", code, d.Log())
	}
}

// askedCluster returns a configuration of a cluster whose endpoint accepts connections and never answers, and
// a channel for the connections.
func askedCluster(t *testing.T) (file string, asked <-chan struct{}) {
	t.Helper()
	dir := t.TempDir()
	file = filepath.Join(dir, "etcdha.yaml")
	server, asked := askedServer(t)
	e2etest.WriteFile(t, file, strings.Replace(hangupYAML, "http://127.0.0.1:1", "http://"+server, 1))
	if err := os.Mkdir(filepath.Join(dir, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	return file, asked
}

// askedServer accepts connections, reports them, and never answers.
func askedServer(t *testing.T) (address string, asked <-chan struct{}) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })

	all := make(chan struct{}, 1000)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = conn.Close() })
			all <- struct{}{}
		}
	}()
	return l.Addr().String(), all
}
