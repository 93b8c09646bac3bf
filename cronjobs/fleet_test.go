package cronjobs

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Each instance observes a cluster at its start, then each minute at a fixed second, and after
// each run.
func TestObserve(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		b := w.ballot("c")
		c := named("c", w.job(jobname.Prune, "0 * * * *"), w.job(jobname.Health, "10 * * * * *"))
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("09:09:30")
		standby := two.of("c")
		expect.Equal(t, "cluster ID on the standby", standby.ID, "c1")
		expect.Equal(t, "quorum on the standby", standby.Quorum, true)
		expect.Equal(t, "cluster name on the standby", standby.Name, "c")
		if age := time.Since(standby.Observed); age > time.Minute {
			t.Errorf("the observation of the standby is %s old, want at most a minute", age)
		}
		one.stop()
		two.stop()
		// Both have observed it at the start and ten times since, and a also when it took over, and after prune.
		if got := len(w.looks["c"]); got != 2*11+2 {
			t.Errorf("%d looks", got)
		}
		phase := w.looks["c"][len(w.looks["c"])-1].Second()
		for _, at := range w.looks["c"][3:] {
			if s := at.Second(); s != phase && s != 0 {
				t.Errorf("an observation at second %d, others at %d", s, phase)
			}
		}
	})
}

// While a member is not healthy, the page shows its state of the last ten seconds, without a listing of the stores for each.
func TestTroubledMembersAreObservedMoreOften(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		w.quorum = func() bool { return time.Now().UTC().Format(time.TimeOnly) >= "09:30:05" }
		n := w.start("a", named("c"))
		w.until("09:30:04")
		if s := n.of("c"); s.Quorum || time.Since(s.Observed) > troubledPeriod {
			t.Errorf("quorum %t, seen %s ago", s.Quorum, time.Since(s.Observed))
		}
		w.until("09:30:16")
		if s := n.of("c"); !s.Quorum {
			t.Errorf("the loss of the quorum is still shown, seen %s ago", time.Since(s.Observed))
		}
		n.stop()
		if got := len(w.looks["c"]); got > 33 {
			t.Errorf("the stores were listed %d times in 31 minutes", got)
		}
	})
}

// A passive instance reads the records of a job only when the job should have run.
func TestStandbyReadsRecordsOnlyWhenARunWasDue(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		b := w.ballot("c")
		c := named("c", w.job(jobname.Prune, "0 * * * *"), w.job(jobname.Defrag, "@daily"))
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("09:00:05")
		w.change(func() { clear(w.asked) })
		w.until("13:30:00")
		if last := two.of("c").Jobs[0].Last; last == nil || last.Slot.Hour() != 13 {
			t.Errorf("the standby knows of %+v", last)
		}
		one.stop()
		two.stop()
		if got := w.asked[jobname.Prune]; got < 4 || got > 10 {
			t.Errorf("prune was asked for %d times in four hours of hourly runs", got)
		}
	})
}

// The active instance knows its own runs, and reads the records once a term.
func TestActiveInstanceReadsRecordsOncePerTerm(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		b := w.ballot("c")
		n := w.start("a", named("c", w.job(jobname.Prune, "0 * * * *"), w.job(jobname.Defrag, "@daily")))
		b.give("a")
		w.until("08:59:40")
		w.change(func() { clear(w.asked) })
		w.until("13:30:00")
		n.stop()
		if len(w.asked) != 0 {
			t.Errorf("it was asked for %v", w.asked)
		}
	})
}

// A weekly job fails, and somebody repeats it by hand successfully. Within minutes, no instance reports the failure any more, and the
// next run is that of the next week.
func TestRunByHandEndsFailure(t *testing.T) {
	tell(t, "2026-03-10T03:59:30Z", func(w *world) {
		full := true
		w.do = func(context.Context, string, Run) (string, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if full {
				return "", fail.Usagef("no space")
			}
			return "restored", nil
		}
		b := w.ballot("c")
		c := named("c", w.job(jobname.Rehearse, "0 4 * * 2"))
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("10:00:00")
		w.change(func() { full = false })
		if _, err := w.node("person", c).Once(context.Background(), "c", jobname.Rehearse); err != nil {
			t.Errorf("Once: %v", err)
		}
		time.Sleep(rereadPeriod + observePeriod)
		w.change(func() { clear(w.asked) })
		for _, n := range []*node{one, two} {
			last := n.of("c").Jobs[0].Last
			if last == nil {
				w.t.Fatalf("%s: got no last run, want the manual one", n.name)
			}
			expect.Equal(t, n.name+": last run passed", last.Passed, true)
			expect.Equal(t, n.name+": instance of the last run", last.Instance, "person")
		}
		time.Sleep(6 * 24 * time.Hour)
		w.change(func() {
			if len(w.asked) > 0 {
				t.Errorf("the records are still read: %v", w.asked)
			}
		})
		w.until("04:10:00")
		one.stop()
		two.stop()
		w.same("tries", w.tries(jobname.Rehearse), []string{"04:00:00 for 04:00 by a", "10:00:00 for 10:00 by person", "04:00:00 for 04:00 by a"})
		w.same("told", w.told(), []string{"04:00:00 a failure: c: rehearse failed: no space",
			"10:00:00 person recovery: c: rehearse succeeds again (was: no space)"})
	})
}

// A result of Fleet does not change afterwards.
func TestFleetIsACopy(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		w.do = takes(30 * time.Second)
		n := w.start("a", named("c", w.job(jobname.Prune, "*/2 * * * *"), w.job(jobname.Verify, "30 */6 * * *")))
		w.until("09:00:10")
		first := n.Fleet()
		expect.Equal(t, "instance", first.Instance, "a")
		expect.Equal(t, "version", first.Version, "v1")
		expect.Equal(t, "time", first.Now, time.Now())
		expect.Equal(t, "configuration file", first.Config.File, "etcdha.yaml")
		prune, verify := first.Clusters[0].Jobs[0], first.Clusters[0].Jobs[1]
		expect.Equal(t, "prune is running", !prune.Running.IsZero(), true)
		expect.Equal(t, "attempt of prune", prune.Attempt, 1)
		expect.Equal(t, "last run of prune", prune.Last, nil)
		expect.Equal(t, "schedule of prune", prune.Schedule, "*/2 * * * *")
		expect.Equal(t, "next slot of prune", prune.Next.UTC().Format(time.TimeOnly), "09:02:00")
		expect.Equal(t, "expected slot of prune", prune.Expected.UTC().Format(time.TimeOnly), "08:58:00")
		expect.Equal(t, "next slot of verify", verify.Next.UTC().Format(time.TimeOnly), "12:30:00")
		expect.Equal(t, "expected slot of verify", verify.Expected.UTC().Format(time.TimeOnly), "00:30:00")
		expect.Equal(t, "verify is running since", verify.Running, time.Time{})
		w.until("09:05:00")
		if again := first.Clusters[0].Jobs[0]; again != prune {
			t.Errorf("it has become %+v", again)
		}
		second := n.Fleet().Clusters[0].Jobs[0]
		if second.Last == nil {
			w.t.Fatalf("got no last run of prune, want one: %+v", second)
		}
		expect.Equal(t, "later: last run passed", second.Last.Passed, true)
		expect.Equal(t, "later: minute of the last slot", second.Last.Slot.Minute(), 4)
		expect.Equal(t, "later: running since", second.Running, time.Time{})
		expect.Equal(t, "later: attempt", second.Attempt, 0)
		expect.Equal(t, "later: next slot", second.Next.UTC().Format(time.TimeOnly), "09:06:00")
		expect.Equal(t, "later: expected slot", second.Expected.UTC().Format(time.TimeOnly), "09:02:00")
		n.stop()
	})
}

// Each activity is listed once, with its latest error. The newest comes first.
func TestRecentErrorsAreListedOnceNewestFirst(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		n := w.node("a", named("c"))
		c := n.clusters[0]
		for i := range 50 {
			c.addTrouble(fmt.Sprint("activity ", i/2), numbered(i))
			time.Sleep(time.Second)
		}
		c.addTrouble("activity 20", numbered(50))
		got := n.of("c").Troubles
		if len(got) != status.MaxTroubles {
			w.t.Fatalf("got %d troubles, want %d: %+v", len(got), status.MaxTroubles, got)
		}
		expect.Equal(t, "newest errors", []string{got[0].Err, got[1].Err, got[2].Err}, []string{"error e50", "error e49", "error e47"})
		expect.Equal(t, "earlier errors of the newest", got[0].Earlier, 2)
		expect.Equal(t, "time of its first error", got[0].First.UTC().Format(time.TimeOnly), "09:00:10")
	})
}

func TestHealthFailsSinceItsFirstFailedRun(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		w.do = failsBetween("09:02:00", "09:10:00")
		n := w.start("a", named("c", w.job(jobname.Health, "* * * * *")))
		defer n.stop()

		for _, at := range [][2]string{{"09:01:50", "09:00:00"}, {"09:05:40", "09:02:00"}, {"09:20:10", "09:10:00"}} {
			w.until(at[0])
			expect.Equal(t, "start of the result at "+at[0], n.of("c").Jobs[0].ResultSince.Format(time.TimeOnly), at[1])
		}
	})
}

func numbered(i int) error { return fmt.Errorf("error e%d", i) }

// Two times with monotonic readings are compared by those, which do not show that the clock was set back.
func TestExpectedSlotFollowsTheWallClock(t *testing.T) {
	j := newJob("c", zoned(t, jobname.Snapshot, "0 * * * *", time.UTC), time.Now())
	j.status(time.Now())
	if from := j.nearby.from; from != from.Round(0) {
		t.Errorf("the slots are valid from %s", from)
	}
}

// After a recovery, the last observation of a daemon still shows the outage.
func TestNoBackupReportFromAnObservationBeforeTheTerm(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		isAnswering := true
		w.stores = []status.Store{{
			Name: "main", Read: time.Now(), Disk: status.Disk{Dir: "/backups", Free: 1 << 40, Size: 1 << 40},
			Backups: []status.Backup{{ID: "b1", Lineage: "c1-a", Started: time.Now(), Rung: status.Listed}},
		}}
		w.sees = func(seen *status.Observation) {
			seen.Daemons = status.Daemons{{Name: "a", Host: "a"}, {Name: "b", Host: "b"}}
			if !isAnswering {
				seen.Observed = time.Time{}
			}
		}

		b := w.ballot("c")
		n := w.start("a", stored(named("c"), "main"))
		w.until("08:59:40")

		w.change(func() { isAnswering = false })
		b.give("a")
		w.until("08:59:50")
		expect.Equal(t, "reported backup before an observation", n.BackupReport("c").Newest, "")

		w.change(func() { isAnswering = true })
		w.until("09:01:00")
		expect.Equal(t, "reported backup after an observation", n.BackupReport("c").Newest, "b1")

		n.stop()
	})
}
