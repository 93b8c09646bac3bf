package members

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// replaceWhileClientsWrite replaces a dead member, the leader, and a member with a new disk on the same host,
// while clients write.
func replaceWhileClientsWrite(t *testing.T, version string) {
	s := newSite(t, version, 3, 5)
	s.operate()
	w := s.write()
	w.flows(t)

	dead := s.follower()
	s.kill(dead)
	s.replace(t, dead, "m4")

	leader := s.leader()
	s.replace(t, leader, "m5")
	endsInOrder(t, s.host(leader))

	broken := s.follower()
	old := s.id(broken)
	s.kill(broken)
	if err := os.RemoveAll(s.host(broken).DataDir); err != nil {
		t.Fatal(err)
	}
	s.mayRun(broken)
	s.replace(t, broken, broken)
	if s.id(broken) == old {
		t.Errorf("%s still has the id %s", broken, old)
	}
	w.flows(t)
	w.stop(t)
}

// upgradeByReplacement replaces members of one version by members of the next one, while clients write.
func upgradeByReplacement(t *testing.T) {
	s := newSite(t, "35", 3, 6)
	s.operate()
	w := s.write()
	w.flows(t)
	for i, old := range []string{"m1", "m2", "m3"} {
		by := fmt.Sprintf("m%d", 4+i)
		s.host(by).Command = []string{need.Built(t, "etcd36/etcd")}
		s.replace(t, old, by)
	}
	w.flows(t)
	w.stop(t)
	for _, name := range s.voters() {
		if version := s.statusOf(name).Version; !strings.HasPrefix(version, "3.6.") {
			t.Errorf("%s has the version %s", name, version)
		}
	}
}

// replace replaces a member by a new one on another host, with one command.
func (s *site) replace(t *testing.T, old, by string) {
	t.Helper()
	want := s.voters()
	want[slices.Index(want, old)] = by
	slices.Sort(want)
	s.etcdha(t, s.otherThan(old, by), "member", "replace", old, by, "--peer-urls="+s.host(by).PeerURL, "--wait=1m", "--yes")
	if got := s.voters(); !slices.Equal(got, want) {
		t.Fatalf("voters after replace %s %s: %v, expected %v", old, by, got, want)
	}
	if got := s.learners(); len(got) > 0 {
		t.Errorf("learners after replace %s %s: %v", old, by, got)
	}
}

// replaceWhileKilled replaces one of three members, which is stopped, while etcdha is killed after each step.
// Repeating the command completes the replacement. With noSpace, a NOSPACE alarm also makes the lock
// impossible.
func replaceWhileKilled(t *testing.T, version string, noSpace bool) {
	s := newSite(t, version, 3, 4)
	s.operate()
	w := s.write()
	w.flows(t)
	stopped := s.follower()
	s.pause(stopped)
	if noSpace {
		s.raiseNoSpace(t, s.leader())
	}

	steps := s.untilDone(t, "member", "replace", stopped, "m4", "--peer-urls="+s.host("m4").PeerURL, "--wait=1m", "--yes")
	if want := []string{"remove", "add", "promote"}; !slices.Equal(steps, want) {
		t.Errorf("the steps were %v, expected %v, each once", steps, want)
	}
	voters := s.voters()
	if len(voters) != 3 {
		t.Errorf("got the voters %v, want 3", voters)
	}
	if slices.Contains(voters, stopped) || !slices.Contains(voters, "m4") {
		t.Errorf("got the voters %v, want m4 in place of %s", voters, stopped)
	}
	if noSpace {
		s.etcdha(t, s.leader(), "alarm", "disarm")
	}
	w.flows(t)
	w.stop(t)
	s.resume(stopped)
	wait.Until(t, stopped+" ends by itself", exited(s.host(stopped)))
}

// untilDone repeats a command until nothing is left to do. etcdha is killed after each step and after each
// request to start an etcd. It returns the steps that took effect.
func (s *site) untilDone(t *testing.T, args ...string) (steps []string) {
	t.Helper()
	const most = 100 // many, because a run without a lock is short
	seen := filepath.Join(t.TempDir(), "events")
	host := s.leader()
	args = e2etest.With(s.on(host), e2etest.With(args, fmt.Sprintf("--on-step=cat >> %s; kill -9 $PPID", seen))...)

	for range most {
		cmd := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), args...)
		out, err := cmd.CombinedOutput()
		if err == nil {
			for line := range strings.Lines(string(e2etest.ReadFile(t, seen))) {
				var e stepEvent
				e2etest.Unmarshal(t, line, &e)
				if e.Step != "start" {
					steps = append(steps, e.Step)
				}
			}
			return steps
		}
		if cmd.ProcessState.ExitCode() != -1 {
			t.Fatalf("the command failed: %v\n%s", err, out)
		}
	}
	t.Fatalf("%d runs were not enough; the voters are %v", most, s.voters())
	return nil
}

// raiseNoSpace activates a NOSPACE alarm, as a member does at its quota.
func (s *site) raiseNoSpace(t *testing.T, host string) {
	t.Helper()
	_, err := pb.NewMaintenanceClient(s.client(host).ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, MemberID: s.statusOf(host).Header.MemberId, Alarm: pb.AlarmType_NOSPACE,
	})
	if err != nil {
		t.Fatal(err)
	}
}
