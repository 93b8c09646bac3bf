package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestASuspendedCopyFreesTheMember_long suspends etcdha while the member keeps pages for it. A defragmentation then waits, and all
// writers behind it. They go on although etcdha stays suspended.
func TestASuspendedCopyFreesTheMember_long(t *testing.T) {
	t.Parallel()
	need.Linux(t) // /proc
	for _, version := range e2etest.EtcdVersions {
		t.Run("etcd"+version, func(t *testing.T) {
			t.Parallel()
			c := startLargeCluster(t, version)
			file := filepath.Join(t.TempDir(), "snapshot.db")
			s := suspendMidway(t, c, file)
			// The member is free after 30 seconds. The rest is for the defragmentation, on a busy machine.
			limited, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			if _, err := c.Client.Defragment(limited, c.Members[0].ClientURL); err != nil {
				t.Errorf("defragment: %v", err)
			}
			if _, err := c.Client.Put(limited, "/after", "the defragmentation"); err != nil {
				t.Errorf("put: %v", err)
			}
			if log := s.resume(t); !strings.Contains(log, "stopped copying the db file") {
				t.Errorf("the copy was not given up:\n%s", log)
			}
			e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "snapshot", "restore", file, "--data-dir", filepath.Join(t.TempDir(), "data"))
		})
	}
}

// TestAMemberRestartsDuringACopy_long kills the member in the middle of a copy. The new process writes to the pages that the old
// one kept, so that the copy must not be used.
func TestAMemberRestartsDuringACopy_long(t *testing.T) {
	t.Parallel()
	need.Linux(t) // /proc
	for _, version := range e2etest.EtcdVersions {
		t.Run("etcd"+version, func(t *testing.T) {
			c := startLargeCluster(t, version)
			file := filepath.Join(t.TempDir(), "snapshot.db")
			s := suspendMidway(t, c, file)
			c.KillMember(c.Members[0])
			if err := c.StartMember(c.Members[0]); err != nil {
				t.Fatal(err)
			}
			if err := c.WaitReady(t.Context()); err != nil {
				t.Fatal(err)
			}
			stop := changeInBackground(t, c)
			log := s.resume(t)
			stop()
			if !strings.Contains(log, "stopped copying the db file") {
				t.Errorf("the copy was not given up:\n%s", log)
			}
			e2etest.MustRun(t, e2etest.Tool("etcd37/etcdutl"), "snapshot", "restore", file, "--data-dir", filepath.Join(t.TempDir(), "data"))
		})
	}
}

// suspended is a save that is suspended while it copies a db file.
type suspended struct {
	cmd  *exec.Cmd
	log  *strings.Builder
	done chan error
}

// suspendMidway lets a save run in short steps until the member keeps pages for it.
func suspendMidway(t *testing.T, c *e2etest.Cluster, file string) *suspended {
	t.Helper()
	for range 100 {
		s := &suspended{log: new(strings.Builder), done: make(chan error, 1)}
		s.cmd = exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), e2etest.With(c.Flags(), "snapshot", "save", file)...)
		s.cmd.Stderr = s.log
		if err := s.cmd.Start(); err != nil {
			t.Fatal(err)
		}
		go func() { s.done <- s.cmd.Wait() }()
		for running := true; running; {
			s.signal(unix.SIGSTOP)
			if s.readsDB(t) && openSnapshots(t, c) > 0 {
				return s
			}
			s.signal(unix.SIGCONT)
			select {
			case err := <-s.done:
				if err != nil {
					t.Fatalf("save: %v\n%s", err, s.log)
				}
				running = false
			case <-time.After(time.Millisecond):
			}
		}
	}
	t.Fatal("no save was suspended while it copied")
	return nil
}

func (s *suspended) signal(signal unix.Signal) { _ = s.cmd.Process.Signal(signal) } // fails after the end

// readsDB waits until all threads of the save have stopped, and reports whether it has the db file open. The count of the member
// is not enough: it still has a stream that the save has just ended.
func (s *suspended) readsDB(t *testing.T) bool {
	t.Helper()
	pid := s.cmd.Process.Pid
	wait.Until(t, "the save has stopped", func(context.Context) error {
		threads, _ := procfs.AllThreads(pid) // there are none after its end
		for _, thread := range threads {
			stat, err := thread.Stat()
			if err != nil {
				continue
			}
			if stat.State != "T" && stat.State != "Z" {
				return fmt.Errorf("thread %d is in state %s", thread.PID, stat.State)
			}
		}
		return nil
	})

	process, err := procfs.NewProc(pid)
	if err != nil {
		return false
	}
	files, _ := process.FileDescriptorTargets()
	return slices.ContainsFunc(files, func(name string) bool { return strings.HasSuffix(name, "/member/snap/db") })
}

// resume lets the save end, and returns what it logged.
func (s *suspended) resume(t *testing.T) string {
	t.Helper()
	s.signal(unix.SIGCONT)
	if err := <-s.done; err != nil {
		t.Errorf("save: %v\n%s", err, s.log)
	}
	return s.log.String()
}

// openSnapshots returns the number of snapshot streams that the member has begun and not ended.
func openSnapshots(t *testing.T, c *e2etest.Cluster) int {
	t.Helper()
	requests := snapshotRequests(t, c)
	open := requests["started"]
	for code, n := range requests {
		if code != "started" {
			open -= n
		}
	}
	return open
}

var snapshotMetric = regexp.MustCompile(
	`(?m)^grpc_server_(started|handled)_total\{(?:grpc_code="(\w+)",)?grpc_method="Snapshot",.*\} (\d+)$`)

// snapshotRequests returns how many snapshot streams the member has started, and how many have ended with each code.
func snapshotRequests(t *testing.T, c *e2etest.Cluster) map[string]int {
	t.Helper()
	config := c.Config()
	trust, err := transport.TLSInfo{TrustedCAFile: config.CACert, CertFile: config.Cert, KeyFile: config.Key}.ClientConfig()
	if err != nil {
		t.Fatal(err)
	}

	client := &http.Client{Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}
	response, err := client.Get(c.Members[0].ClientURL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}

	requests := make(map[string]int)
	for _, m := range snapshotMetric.FindAllStringSubmatch(string(metrics), -1) {
		n, _ := strconv.Atoi(m[3]) // digits
		requests[cmp.Or(m[2], m[1])] += n
	}
	if _, ok := requests["started"]; !ok {
		t.Fatalf("the member does not count snapshots:\n%s", metrics)
	}
	return requests
}
