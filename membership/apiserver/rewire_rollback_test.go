package apiserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// If the apiserver does not become ready, it gets its old file back, and serves again.
func TestNeverReady(t *testing.T) {
	n := newNode(t, three)
	n.Broken = five[4:]
	err := n.site().Rewire(t.Context(), n.file(), five)
	expect.Contains(t, err, "kube-apiserver is not ready after 3m0s: 127.0.0.1:6443 is not ready: etcd failed; "+
		"the old file was restored, and kube-apiserver is ready again")
	expect.Contains(t, fail.Hint(err), "--wait")
	n.wantFile(three)
	n.wantServing(three)
	n.wantNothingLeft()
	if n.Locked != "" {
		t.Error("the lock was not released")
	}
	if want := "restore the old file"; !slices.Contains(n.stages, want) {
		t.Errorf("stages %q", n.stages)
	}
}

// If the apiserver does not become ready with the old file either, the error says both.
func TestNeverReadyAgain(t *testing.T) {
	n := newNode(t, three)
	n.Broken = five[2:]
	err := n.site().Rewire(t.Context(), n.file(), five)
	expect.Contains(t, err, "the old file was restored, but kube-apiserver is not ready after 4m0s")
	if strings.Count(fmt.Sprint(err), "etcd failed") != 2 {
		t.Errorf(`got the error %v, want "etcd failed" twice in it`, err)
	}
	n.wantFile(three)
	n.wantNothingLeft() // the file needs no further change
}

// Ctrl-C reverts the change at any moment, unless the new process is ready. An old process may still be about
// to end, so it is watched for as long as that can take.
func TestInterrupted(t *testing.T) {
	for after := time.Second; after < 90*time.Second; after += 3 * time.Second {
		n := newNode(t, three)
		began := n.Clock
		ctx, cancel := context.WithCancel(t.Context())
		n.point = func(n *node, point string) {
			if point == "sleep" && n.Clock.Sub(began) >= after {
				cancel()
			}
			if point == "doing restore the old file" && n.lockCtx.Err() != nil {
				t.Error("the lock was released by the interrupt")
			}
		}
		s := n.site()
		err := s.Rewire(ctx, n.file(), five)
		cancel()
		want := three
		if err == nil {
			want = five
		} else if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(),
			"the old file was restored, and kube-apiserver is ready again") {
			t.Errorf("after %s: %v", after, err)
		}
		n.wantFile(want)
		n.wantServing(want)
		n.wantNothingLeft()
		n.point = nil
		restarts := n.Restarts
		n.pass(2 * time.Minute)
		n.wantServing(want)
		if n.Restarts != restarts || n.Locked != "" {
			t.Errorf("after %s: %d restarts after the command had returned", after, n.Restarts-restarts)
		}
	}
}

// The wait for the lock can be interrupted.
func TestInterruptedWhileWaitingForLock(t *testing.T) {
	n := newNode(t, three)
	n.Locked, n.LockedAt = "somebody else", n.Clock.Add(time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	n.point = func(n *node, point string) {
		if point == "lock waits" && n.Clock.Minute() > 10 {
			cancel()
		}
	}
	err := n.site().Rewire(ctx, n.file(), five)
	if !errors.Is(err, context.Canceled) || !strings.HasPrefix(err.Error(), "lock the apiservers: ") {
		t.Error(err)
	}
	wantStages(t, n.waits, "locked by somebody else")
	n.wantFile(three)
	n.wantNothingLeft()
}

// A process that was ready and has ended since does not complete the change.
func TestProcessThatExitsAfterReadinessDoesNotCompleteTheChange(t *testing.T) {
	n := newNode(t, three)
	crashed := 0
	n.point = func(n *node, point string) {
		mayCrash := point == "ready" && crashed == 0
		if mayCrash && n.answers() == nil && slices.Equal(serversOf(n.Running[0].Process), five) {
			crashed = n.Running[0].PID
		} else if point == "processes" && crashed == n.Running[0].PID {
			n.Running = nil
			n.start(n.Seen)
		}
	}
	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Fatal(err)
	}
	n.wantServing(five)
	if crashed == 0 || !strings.Contains(strings.Join(n.waits, "\n"), fmt.Sprintf("process %d has ended", crashed)) {
		t.Errorf("process %d ended, and the waits were %q", crashed, n.waits)
	}
}

// A process that had the new list before the file is not the new process.
func TestOldProcessWithNewList(t *testing.T) {
	n := newNode(t, three)
	n.LookedAt = n.Clock.Add(1000 * time.Hour) // no kubelet
	n.Seen, n.Running = strings.Join(five, ","), nil
	n.start(n.Seen)
	n.pass(time.Minute)
	old := n.Running[0].PID

	s := n.site()
	s.Restart = func(context.Context) error { // returns before the restart is done
		n.Running[0].Ends = n.Clock.Add(15 * time.Second)
		return nil
	}

	if err := s.Rewire(t.Context(), n.file(), five); err != nil {
		t.Fatal(err)
	}
	n.wantServing(five)
	if n.Running[0].PID == old || !slices.Contains(n.waits, fmt.Sprintf("the old process %d is still running", old)) {
		t.Errorf("process %d runs, waits %q", n.Running[0].PID, n.waits)
	}
}

// A unit is restarted by a command. If the command fails, the old file is restored.
func TestRestartByCommand(t *testing.T) {
	n := newNode(t, three)
	n.LookedAt = n.Clock.Add(1000 * time.Hour) // no kubelet
	restarted := errors.New("exit status 1")
	s := n.site()
	s.Restart = func(context.Context) error {
		if restarted != nil {
			return restarted
		}
		n.Running, n.Seen = nil, n.manifest()
		n.start(n.Seen)
		return nil
	}

	err := s.Rewire(t.Context(), n.file(), five)
	if !errors.Is(err, restarted) || !strings.Contains(err.Error(), "restart kube-apiserver: exit status 1; the old file was restored") {
		t.Error(err)
	}
	n.wantFile(three)
	n.wantServing(three)

	restarted = nil
	n.Broken = five[4:]
	if err := s.Rewire(t.Context(), n.file(), five); err == nil || !strings.Contains(err.Error(), "the old file was restored") {
		t.Error(err)
	}
	n.wantFile(three)
	n.wantServing(three)

	n.Broken = nil
	if err := s.Rewire(t.Context(), n.file(), five); err != nil {
		t.Error(err)
	}
	n.wantFile(five)
	n.wantServing(five)
}

// A list with an extra comma is the same list for the apiserver.
func TestListWithExtraComma(t *testing.T) {
	n := newNode(t, three)
	n.rewrite(append(slices.Clone(three), ""))
	n.pass(2 * time.Minute)
	before := n.file().Data()
	n.Broken = five[4:]
	if err := n.site().Rewire(t.Context(), n.file(), five); err == nil || !strings.Contains(err.Error(),
		"the old file was restored, and kube-apiserver is ready again") {
		t.Error(err)
	}
	if now := n.file().Data(); string(now) != string(before) {
		t.Errorf("the file is\n%s", now)
	}
}

// Flags with values that only kubelet or systemd knows do not help to identify a process.
func TestProcessOfAFile(t *testing.T) {
	p := Process{Args: []string{"kube-apiserver", "--advertise-address=192.0.2.10", "--secure-port=6443"}}
	for address, want := range map[string]bool{
		"192.0.2.10": true, "192.0.2.11": false, "$(HOST_IP)": true, "${HOST_IP}": true, "$HOST_IP": true, "%i": true,
	} {
		f := &etcdservers.File{Args: []string{"kube-apiserver", "--advertise-address=" + address, "--secure-port=6443"}}
		if got := isProcessOf(p, f); got != want {
			t.Errorf("%s: %t", address, got)
		}
	}
}
