package cronjobs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/status/jobname"
)

// When the daemon ends, current runs may finish, and no other run starts.
func TestRunsFinishWithinGrace(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = func(ctx context.Context, c string, r Run) (string, error) {
			if r.Job == jobname.Verify {
				return "", errors.New("refused") // so that it pauses when the daemon ends
			}
			return takes(time.Minute)(ctx, c, r)
		}
		n := w.node("a",
			named("c", w.job(jobname.Snapshot, "0 * * * *"), w.job(jobname.Defrag, "5 0 * * * *"), w.job(jobname.Verify, "0 * * * *")))
		n.o.Grace = 50 * time.Second
		n.run()
		w.until("09:00:15")
		n.stop()
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:01:00" {
			t.Errorf("ended at %s", clock)
		}
		w.same("snapshots", w.records(jobname.Snapshot), []string{"10T08:00 by a", "10T09:00 by a"})
		if len(w.records(jobname.Defrag)) != 0 || len(w.records(jobname.Verify)) != 0 {
			t.Errorf("defrag %q, verify %q", w.records(jobname.Defrag), w.records(jobname.Verify))
		}
		if len(w.tries(jobname.Defrag)) != 0 {
			t.Errorf("defrag was started: %q", w.tries(jobname.Defrag))
		}
		if w.open["c"] != 0 {
			t.Error("the worker was not closed")
		}
	})
}

// A run that takes longer than the grace period is interrupted, and leaves no record.
func TestGraceExpires(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = takes(10 * time.Minute)
		n := w.start("a", named("c", w.job(jobname.Prune, "0 * * * *")))
		w.until("09:00:10")
		n.stop()
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:00:40" {
			t.Errorf("ended at %s", clock)
		}
		w.same("records", w.records(jobname.Prune), nil)
		if err := w.acts[0].err; !errors.Is(err, context.Canceled) {
			t.Errorf("the run ended with %v", err)
		}
	})
}

// Without a grace period, runs are interrupted at once.
func TestNoGrace(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = takes(10 * time.Minute)
		n := w.node("a", named("c", w.job(jobname.Prune, "0 * * * *")))
		o := n.o
		o.Grace = 0
		var err error
		if n.Daemon, err = New(o); err != nil {
			t.Fatal(err)
		}
		n.run()
		w.until("09:00:10")
		n.stop()
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:00:10" {
			t.Errorf("ended at %s", clock)
		}
		w.same("records", w.records(jobname.Prune), nil)
	})
}

// A run that completes although it was interrupted is recorded.
func TestInterruptedRunCompletes(t *testing.T) {
	tell(t, "2026-03-10T08:59:50Z", func(w *world) {
		w.do = func(ctx context.Context, _ string, _ Run) (string, error) {
			<-ctx.Done()
			return "saved", nil
		}
		n := w.start("a", named("c", w.job(jobname.Prune, "0 * * * *")))
		w.until("09:00:10")
		n.stop()
		w.same("records", w.records(jobname.Prune), []string{"10T09:00 by a"})
	})
}

// The lock is released only after the last run has ended.
func TestLockIsReleasedLast(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		b := w.ballot("c")
		w.do = takes(20 * time.Second)
		n := w.start("a", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		b.give("a")
		w.until("09:00:10")
		go n.stop()
		w.until("09:00:19")
		if len(b.lock) != 1 || len(w.records(jobname.Snapshot)) != 1 {
			t.Errorf("lock %d, records %q", len(b.lock), w.records(jobname.Snapshot))
		}
		<-n.ended
		if clock := time.Now().UTC().Format(time.TimeOnly); clock != "09:00:20" || len(b.lock) != 0 {
			t.Errorf("ended at %s, lock %d", clock, len(b.lock))
		}
		w.same("records", w.records(jobname.Snapshot), []string{"10T08:00 by a", "10T09:00 by a"})
	})
}
