package members

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// twoOperators runs two commands. While the first one waits for a new etcd, the second one reports who has
// the lock. After the first one has ended, the second one acts.
func twoOperators(t *testing.T) {
	s := newSite(t, "37", 3, 4)
	first := s.begin(t, "member", "add", "m4", "--peer-urls="+s.host("m4").PeerURL, "--wait=5m")
	wait.Until(t, "the first operator has added a learner", func(context.Context) error {
		learners := s.learners()
		return wait.That(len(learners) == 1, "the learners are %q", learners)
	})

	_, stderr, code := e2etest.Etcdha(t, e2etest.With(s.on("m1"), "member", "move-leader", "best")...)
	who := fmt.Sprintf("pid %d", first.Process.Pid)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, who, "since")

	second := s.begin(t, "member", "move-leader", "best")
	leader := s.leader()
	s.operate()
	if err := first.Wait(); err != nil {
		t.Errorf("the first operator: %v\n%s", err, first.Stderr)
	}
	if err := second.Wait(); err != nil { // it fails if the first one takes longer than it waits
		if said := fmt.Sprint(second.Stderr); !strings.Contains(said, who) {
			t.Errorf("the second operator: %v\n%s", err, said)
		}
		e2etest.MustEtcdha(t, e2etest.With(s.on("m1"), "member", "move-leader", "best")...)
	}
	if got := len(s.voters()); got != 4 || s.leader() == leader {
		t.Errorf("%d voters, and %s still leads", got, leader)
	}
}

// begin starts etcdha, which is killed at the end of the test if it still runs.
func (s *site) begin(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), e2etest.With(s.on("m1"), args...)...)
	cmd.Stderr = new(strings.Builder)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd
}

// applyGoesOnAfterACrash repeats member apply after a crash, which reaches the target. The store has a backup
// from before the first step.
func applyGoesOnAfterACrash(t *testing.T) {
	s := newSite(t, "36", 3, 5)
	s.operate()
	w := s.write()
	w.flows(t)
	dead := s.follower()
	s.kill(dead)
	kept := s.otherThan(dead, "")
	goes := s.otherThan(dead, kept)
	target := filepath.Join(t.TempDir(), "target.yaml")
	text := "members:\n"
	for i, name := range []string{kept, "m4", "m5"} {
		text += fmt.Sprintf("  - name: %s\n    peerURLs: [%s]\n    zone: zone-%d\n", name, s.host(name).PeerURL, i)
	}
	if err := os.WriteFile(target, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(t.TempDir(), "backups")

	// The first run crashes when a learner has been added.
	crash := `grep -q '"step":"add"' && kill -9 $PPID || true`
	args := e2etest.With(s.on(kept), "member", "apply", "--target="+target, "--store="+store, "--yes", "--wait=1m")
	stdout, stderr, code := e2etest.Run(t, e2etest.Tool("etcdha"), e2etest.With(args, "--on-step="+crash)...)
	if code != -1 {
		t.Fatalf("exit %d, expected a crash\n%s%s", code, stdout, stderr)
	}
	if ids := e2etest.BackupIDs(t, store); len(ids) != 1 {
		t.Errorf("backups before the first step: %v", ids)
	}
	e2etest.MustEtcdha(t, args...)
	if got := strings.Join(s.voters(), " "); got != kept+" m4 m5" || len(s.learners()) > 0 {
		t.Errorf("voters: %s", got)
	}
	endsInOrder(t, s.host(goes))

	// Both runs have saved before their first step, and the second one after its last.
	const backups = 3
	if ids := e2etest.BackupIDs(t, store); len(ids) != backups {
		t.Errorf("backups after the change: %v", ids)
	}

	out := e2etest.MustEtcdha(t, args...)
	if strings.Contains(out, "added") || len(e2etest.BackupIDs(t, store)) != backups {
		t.Errorf("with nothing left to do:\n%s", out)
	}
	w.flows(t)
	w.stop(t)
}

// addThatTakesTooLong lets the time of add --wait run out. A learner that never started is removed, and one
// that has started stays.
func addThatTakesTooLong(t *testing.T) {
	s := newSite(t, "37", 1, 2)
	add := e2etest.With(s.on("m1"), "member", "add", "m2", "--peer-urls="+s.host("m2").PeerURL, "--wait=3s")
	_, stderr, code := e2etest.Run(t, e2etest.Tool("etcdha"), add...)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, "has therefore been removed")
	if members := s.members(); len(members) != 1 {
		t.Errorf("m2 never started: got the members %v, want one", members)
	}

	// This learner starts, and stops before etcdha observes it.
	dir := t.TempDir()
	asked, ready := filepath.Join(dir, "asked"), filepath.Join(dir, "ready")
	onStep := fmt.Sprintf(`grep -q '"step":"start"' || exit 0; touch %s; while [ ! -e %s ]; do sleep 0.05; done`, asked, ready)
	var code2 int
	var ended sync.WaitGroup
	ended.Go(func() {
		_, stderr, code2 = e2etest.Run(t, e2etest.Tool("etcdha"), e2etest.With(add, "--on-step="+onStep)...)
	})
	wait.Until(t, "etcdha requests the start", func(context.Context) error {
		_, err := os.Stat(asked)
		return err
	})
	s.operate()
	wait.Until(t, "m2 starts", func(context.Context) error {
		m := s.member("m2")
		return wait.That(m != nil && m.Name != "", "the member is %v", m)
	})
	s.pause("m2")
	if err := os.WriteFile(ready, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	ended.Wait()
	e2etest.ExpectExit(t, code2, 1, stderr)
	expect.Contains(t, stderr, "hint: the member stays a learner")
	if learners := s.learners(); len(learners) != 1 {
		t.Errorf("m2 has started: got the learners %v, want one", learners)
	}
	s.resume("m2")
	wait.Until(t, "m2 is promoted", func(context.Context) error {
		return e2etest.TryRun(t, e2etest.Tool("etcdha"), e2etest.With(s.on("m1"), "member", "promote", "m2")...)
	})
}
