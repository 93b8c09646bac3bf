package rehearsal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot"
)

func textLog(w io.Writer) *slog.Logger { return slog.New(slog.NewTextHandler(w, nil)) }

// Each stage finds what the ones before it cannot. Here, the restored snapshot, the compared one and the
// report differ.
func TestDifferenceFailsItsStage(t *testing.T) {
	rounds.FullOnly(t)
	good := newSnapshot(t, true)
	lost := newSnapshot(t, false)
	wrong := verified(t, good, good, good)
	wrong.Report.HashKV ^= 1
	wrongUncompacted := verified(t, lost, lost, lost)
	wrongUncompacted.Report.HashKV ^= 1
	damaged := bytes.Clone(good)
	damaged[len(damaged)/2] ^= 1

	// The sample has three pods. "bumped content" is the only stage that compares all pods, so another one is
	// changed for it. For "keys", the sampled ones are changed.
	outside := dbtest.Replace(t, good, "k8s\x00 pod 0000", "k8s\x00 pod 000x")
	everywhere := dbtest.Replace(t, good, "k8s\x00 pod ", "k8s\x00 pox ")

	atRevision := fmt.Sprintf("HashKV of m1 at revision %d is ", wrong.Report.Revision)
	tests := []struct {
		name       string
		snap       rehearsal.Snapshot
		kubernetes bool
		stage      string
		detail     string
	}{
		{"bytes of the snapshot", verified(t, damaged, good, good), false, "restore", "SHA-256 of the snapshot is "},
		{"a lease", verified(t, good, dbtest.Alter(t, good, withLease(0x18, 3600)), good), false, "leases", "lease 18 (TTL 3600 s) is missing"},
		{"the HashKV that is said of it", wrong, true, "hash", atRevision},
		{"the HashKV of a history that was never compacted", wrongUncompacted, false, "hash", atRevision},
		{"a value, unknown to what is said of it", verified(t, outside, good, good), false, "hash", atRevision},
		{"a value in the sample", verified(t, everywhere, good, everywhere), false, "keys", `key "/registry/pods/`},
		{"a value beside the sample", verified(t, outside, good, outside), true, "bumped content",
			fmt.Sprintf("the content of m1 (%[1]d keys) differs from the snapshot (%[1]d keys)", podCount-2+1)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, 1)
			s.options.Kubernetes = test.kubernetes
			detail, log := s.mustFailAt(test.snap, test.stage)
			if !strings.HasPrefix(detail, test.detail) {
				t.Errorf("detail of %s: %q", test.stage, detail)
			}
			if test.stage != "restore" && !strings.Contains(log, "ready to serve client requests") {
				t.Errorf("the log is not etcd's: %.200q", log)
			}
		})
	}
}

// An interrupted rehearsal returns an error and no verdict, and leaves nothing.
func TestInterruptedRehearsal(t *testing.T) {
	good := newSnapshot(t, true)
	tests := []struct {
		name    string
		arrange func(*stage)
		done    []string // stages that were completed
		ran     int      // processes
	}{
		{"before it begins", func(s *stage) { s.cancel() }, nil, 0},
		{"between stages", func(s *stage) {
			told := s.options.OnCheck
			s.options.OnCheck = func(c snapshot.Check) {
				told(c)
				if c.Name == "leases" {
					s.cancel()
				}
			}
		}, []string{"restore", "boot", "leases"}, 1},
		{"while it boots", func(s *stage) {
			s.options.Command = []string{self(), silentCommand, s.pids}
			go func() {
				// After an error, the test finds that no process ran.
				_ = wait.For(s.ctx, wait.Patience, func(context.Context) error { return wait.That(len(s.started()) > 0, "no process has started") })
				s.cancel()
			}()
		}, []string{"restore"}, 1},
		{"while it is looked at", func(s *stage) {
			s.options.Keep = func(ctx context.Context, _ *throwaway.Cluster) error {
				s.cancel()
				<-ctx.Done()
				return ctx.Err()
			}
		}, []string{"restore", "boot", "leases", "alarms", "hash", "read", "keys", "write"}, 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, 1)
			test.arrange(s)
			checks, logs, err := s.run(same(t, good))
			expect.ErrorIs(t, err, context.Canceled)
			expect.ErrorIs(t, checks.Err(), nil)
			expect.Equal(t, "logs", logs, nil)
			if got := strings.Join(stageNames(checks), " "); got != strings.Join(test.done, " ") {
				t.Errorf("stages %q, want %q", got, test.done)
			}
			if n := len(s.started()); n != test.ran {
				t.Errorf("%d processes ran", n)
			}
		})
	}
}

// The kernel kills the largest process when memory runs out. That says nothing about the snapshot, at any stage.
func TestKilledMemberIsNotReportedAsDamage(t *testing.T) {
	good := newSnapshot(t, true)
	s := newStage(t, 1)
	s.options.OnCheck = func(c snapshot.Check) {
		s.seen = append(s.seen, c)
		if c.Name == "alarms" {
			_ = syscall.Kill(s.processes()[0], syscall.SIGKILL)
		}
	}
	checks, _, err := s.run(verified(t, good, good, good))
	if checks.Err() != nil || !errors.Is(err, throwaway.ErrHost) {
		t.Errorf("checks: %v; error: %v", checks.Err(), err)
	}
}
