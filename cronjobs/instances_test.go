package cronjobs

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Two instances alternate: each slot is run exactly once.
func TestChangeOfTheActiveInstance(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		b := w.ballot("c")
		c := named("c", w.job(jobname.Snapshot, "0 * * * *"))
		one, two := w.start("a", c), w.start("b", c)
		w.until("09:30:00") // no instance is active yet
		if len(w.acts) != 0 {
			t.Errorf("a standby has run %q", w.tries(jobname.Snapshot))
		}
		b.give("a")
		w.until("10:10:00")
		if s := one.of("c"); !s.Here || s.Active != "a" {
			t.Errorf("a says here=%t, active=%q", s.Here, s.Active)
		}
		standby := two.of("c")
		expect.Equal(t, "b runs the jobs", standby.Here, false)
		expect.Equal(t, "active instance according to b", standby.Active, "a")
		if standby.Jobs[0].Last == nil {
			w.t.Fatalf("b shows no last run, want the run of a")
		}
		expect.Equal(t, "instance of the last run according to b", standby.Jobs[0].Last.Instance, "a")
		b.give("b")
		w.until("11:10:00")
		b.give("")
		w.until("13:30:00")
		b.give("a")
		w.until("14:10:00")
		one.stop()
		two.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T09:00 by a", "10T10:00 by a", "10T11:00 by b",
			"10T13:00 by a, 1 missed", "10T14:00 by a"})
	})
}

// When the term ends, its run is interrupted and leaves no record. The next instance runs the slot.
func TestTermEndsDuringRun(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		b := w.ballot("c")
		w.do = takes(10 * time.Minute)
		c := named("c", w.job(jobname.Prune, "0 * * * *"))
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("08:59:59")
		// b has found no record, so the slot counts for b as well.
		w.change(func() {
			w.keep(status.Record{Cluster: "c", Job: jobname.Prune, Slot: time.Now().Truncate(time.Hour), Passed: true})
		})
		w.until("09:05:00")
		b.give("b")
		w.until("09:30:00")
		one.stop()
		two.stop()
		w.same("tries", w.tries(jobname.Prune), []string{"09:00:00 for 09:00 by a", "09:05:00 for 09:00 by b"})
		w.same("records", w.records(jobname.Prune)[1:], []string{"10T09:00 by b"})
		if err := w.acts[0].err; !errors.Is(err, context.Canceled) {
			t.Errorf("the run of a ended with %v", err)
		}
	})
}

// If the very first run of a job is interrupted, it leaves no record and is run again.
func TestFirstRunIsInterrupted(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		b := w.ballot("c")
		w.do = takes(10 * time.Minute)
		c := named("c", w.job(jobname.Rehearse, "0 9 * * 2"))
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("09:05:00")
		b.give("b")
		w.until("09:06:00")
		if err := two.configure(func(f *config.File) { f.SpoolDir = "/elsewhere" }); err != nil {
			t.Fatal(err)
		}
		w.until("09:30:00")
		one.stop()
		two.stop()
		w.same("records", w.records(jobname.Rehearse), []string{"10T09:00 by b"})
	})
}

// Without a lock, only jobs run that are safe beside another instance.
func TestOnlySafeJobsRunWithoutALock(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		var jobs []config.Job
		for _, name := range jobname.All {
			jobs = append(jobs, w.job(name, "0 * * * *"))
		}
		n := w.node("a", named("c", jobs...))
		n.o.Elect = func(config.Cluster, Candidate) Elector { return unlockedElector{} }
		n.run()
		w.until("09:30:00")
		n.stop()
		for _, name := range jobname.All {
			runs := name == jobname.Snapshot || name == jobname.Health
			if got := w.records(name); (len(got) > 0) != runs {
				t.Errorf("records of %s: %q", name, got)
			}
		}
		for _, r := range w.kept {
			if !r.Unlocked {
				t.Errorf("record %+v", r)
			}
		}
		for _, a := range w.acts {
			if !a.run.Unlocked || a.run.MayAct == nil {
				t.Errorf("run %+v", a.run)
			}
		}
	})
}

// An instance without anything to do remains active.
func TestInstanceWithoutWorkStaysActive(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		n := w.node("a", named("c", w.job(jobname.Prune, "0 * * * *")))
		early := false
		n.o.Elect = func(config.Cluster, Candidate) Elector { return patientElector{early: &early} }
		n.run()
		w.until("09:30:00")
		if !n.of("c").Here {
			t.Error("it is not active")
		}
		n.stop()
		if early || len(w.acts) != 0 {
			t.Errorf("the term was given up: %t; runs: %q", early, w.tries(jobname.Prune))
		}
	})
}

type patientElector struct {
	alwaysActive
	early *bool
}

func (patientElector) Active() string { return "" }

func (p patientElector) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	lead(ctx, election.Term{Unlocked: true, MayAct: ctx.Err})
	*p.early = ctx.Err() == nil
	<-ctx.Done()
}

type unlockedElector struct{ alwaysActive }

func (unlockedElector) Active() string { return "" }

func (unlockedElector) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	lead(ctx, election.Term{Unlocked: true, MayAct: ctx.Err})
}

// An instance that was suspended starts nothing, even if its context has not ended yet, and does not record failures from
// that time.
func TestSuspendedInstanceStartsNoRun(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		frozen := false
		mayAct := func() error {
			w.mu.Lock()
			defer w.mu.Unlock()
			if frozen {
				return errors.New("the lease is over")
			}
			return nil
		}
		n := w.node("a", named("c", w.job(jobname.Prune, "*/10 * * * *")))
		n.o.Elect = func(config.Cluster, Candidate) Elector { return mayActElector(mayAct) }
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			time.Sleep(time.Minute)
			return "", r.MayAct()
		}
		n.run()
		w.until("09:10:30")
		w.change(func() { frozen = true })
		w.until("09:20:30")
		n.stop()
		w.same("tries", w.tries(jobname.Prune), []string{"09:00:00 for 09:00 by a", "09:10:00 for 09:10 by a"})
		w.same("records", w.records(jobname.Prune), []string{"10T09:00 by a"})
		w.same("told", w.told(), nil)
	})
}

type mayActElector func() error

func (mayActElector) Trouble() (time.Time, error) { return time.Time{}, nil }

func (mayActElector) Active() string { return "a" }

func (m mayActElector) Run(ctx context.Context, lead func(context.Context, election.Term)) {
	lead(ctx, election.Term{MayAct: m})
}

// A cluster is idle between two attempts of a job, so that another instance may try the job, and
// during a health check.
func TestClusterIsIdleBetweenAttemptsAndDuringHealthChecks(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		var idle func() bool
		n := w.node("a", named("c", w.job(jobname.Prune, "0 * * * *"), w.job(jobname.Health, "5 * * * *")))
		n.o.Elect = func(_ config.Cluster, of Candidate) Elector { idle = of.Idle; return alwaysActive{"a"} }
		w.do = func(context.Context, string, Run) (string, error) {
			time.Sleep(time.Minute)
			return "", errors.New("refused")
		}
		n.run()
		for _, at := range []struct {
			clock string
			idle  bool
		}{{"08:59:30", true}, {"09:00:30", false}, {"09:01:05", true}, {"09:01:30", false}, {"09:05:30", true}} {
			w.until(at.clock)
			if got := idle(); got != at.idle {
				t.Errorf("at %s idle is %t", at.clock, got)
			}
		}
		n.stop()
	})
}

// An instance with a record that no store has accepted does not hand over: the next one would run the slot
// again.
func TestUnsavedRecordPreventsHandover(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		down := true
		w.add = func(status.Record) (bool, error) {
			if down {
				return false, errors.New("down")
			}
			return true, nil
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("09:00:30")
		if n.clusters[0].isIdle() {
			t.Error("idle while a record waits")
		}
		w.change(func() { down = false })
		w.until("09:05:00")
		if !n.clusters[0].isIdle() {
			t.Error("not idle after it was taken")
		}
		n.stop()
	})
}
