package members

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
)

// etcdha runs etcdha on a host of the site. It has to succeed.
func (s *site) etcdha(t *testing.T, host string, args ...string) string {
	t.Helper()
	return e2etest.MustEtcdha(t, e2etest.With(s.on(host), args...)...)
}

// growAndShrink changes a cluster from one member to five and back to one, while clients write. No
// acknowledged write is lost, and none waits for long. New members are started only by --on-step.
func growAndShrink(t *testing.T, version string) {
	s := newSite(t, version, 1, 5)
	onStep := s.automation(t)
	w := s.write()
	w.flows(t)

	for i, name := range []string{"m2", "m3", "m4", "m5"} {
		out := s.etcdha(t, "m1", "member", "add", name, "--peer-urls="+s.host(name).PeerURL, "--wait=1m", "--on-step="+onStep)
		if !strings.Contains(out, "ETCD_INITIAL_CLUSTER_STATE=\"existing\"") || !strings.Contains(out, s.id(name)) {
			t.Errorf("add %s does not print what etcdctl does:\n%s", name, out)
		}
		if got := len(s.voters()); got != i+2 {
			t.Fatalf("%d voters after %s", got, name)
		}
	}

	for left := 4; left >= 1; left-- {
		leader := s.leader()
		s.etcdha(t, s.follower(), "member", "remove", leader)
		if got := s.voters(); len(got) != left || slices.Contains(got, leader) {
			t.Fatalf("voters after the removal of %s: %v", leader, got)
		}
		endsInOrder(t, s.host(leader))
	}

	w.flows(t)
	w.stop(t)
	if w.gap > e2etest.LongestGap {
		t.Errorf("clients could not write for %v", w.gap)
	}
}

// automation returns a shell command for --on-step, and starts the members that it reports.
func (s *site) automation(t *testing.T) (onStep string) {
	dir := t.TempDir()
	stop, done := make(chan struct{}), make(chan struct{})

	go func() {
		defer close(done)
		var joining []stepEvent // an etcd that cannot join exits; it is started again, as by systemd
		for {
			files, _ := filepath.Glob(filepath.Join(dir, "*.json"))
			for _, file := range files {
				if e := readStep(t, file); e.Step == "start" {
					joining = append(joining, e)
				}
			}
			joining = slices.DeleteFunc(joining, func(e stepEvent) bool { return s.joins(t, e) })
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
		}
	}()

	t.Cleanup(func() { close(stop); <-done })
	return fmt.Sprintf("cat > %[1]s/$$ && mv %[1]s/$$ %[1]s/$$.json", dir)
}

// stepEvent is the JSON that --on-step gets.
type stepEvent struct {
	Step   string
	Member struct{ Name, ID string }
	Start  *struct{ InitialCluster string }
}

// readStep reads and removes a file that --on-step has written.
func readStep(t *testing.T, file string) (e stepEvent) {
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &e)
	}
	if err == nil {
		err = os.Remove(file)
	}
	if err != nil {
		t.Error(err)
	}
	return e
}

// joins starts the etcd of a new member unless it runs, and reports whether it has joined: then it has data.
func (s *site) joins(t *testing.T, e stepEvent) bool {
	id, err := strconv.ParseUint(e.Member.ID, 16, 64)
	if err != nil {
		t.Error(err)
	}
	s.mu.Lock()
	data := s.life[e.Member.Name] // the member whose data is on the host
	s.mu.Unlock()
	if _, err := os.Stat(filepath.Join(s.host(e.Member.Name).DataDir, "member/wal")); err == nil && data == id {
		return true
	}
	s.startOn(e.Member.Name, id, true, e.Start.InitialCluster)
	return false
}
