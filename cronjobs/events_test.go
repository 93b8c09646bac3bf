package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

// Events about failures and recoveries do not depend on the active instance.
func TestEvents(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		b := w.ballot("c")
		down := true
		w.do = func(context.Context, string, Run) (string, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if down {
				return "", errors.New("refused")
			}
			return "", nil
		}
		job := w.job(jobname.Snapshot, "0 * * * *")
		job.Deadline = 5 * time.Second // one try
		c := named("c", job)
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("10:10:00")
		b.give("b")
		w.until("11:10:00")
		two.stop()
		two = w.start("b", c)
		w.until("12:10:00")
		w.change(func() { down = false })
		w.until("13:10:00")
		b.give("a")
		w.until("14:10:00")
		one.stop()
		two.stop()
		w.same("told", w.told(), []string{"08:59:00 a failure: c: snapshot failed: refused",
			"10:10:00 b failure: c: snapshot still fails: refused", // once for each process, since the earlier event may be lost
			"12:00:00 b failure: c: snapshot still fails: refused", "13:00:00 b recovery: c: snapshot succeeds again (was: refused)"})
		failure := w.events[0]
		expect.Equal(t, "error", failure.Error, "refused")
		expect.Equal(t, "job", failure.Job, "snapshot")
		expect.Equal(t, "cluster", failure.Cluster, "c")
		expect.Equal(t, "instance", failure.Instance, "a")
		// b was restarted, and knows the failures from the record of 11:00 on.
		if e := w.events[3]; e.Kind != notify.Recovery || e.Since.UTC().Format("15:04") != "11:00" {
			t.Errorf("recovery: %+v", e)
		}
		if got := w.records(jobname.Snapshot); len(got) != 8 {
			t.Errorf("records: %q", got)
		}
		if len(w.ran) != 8 {
			t.Errorf("%d runs were counted, want 8", len(w.ran))
		}
	})
}

// If a job keeps failing, an event is sent each day, also if the run ends earlier than on the day before. Each of its records has
// the time of the last success.
func TestDailyEvents(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			time.Sleep(time.Duration(31-r.Slot.Day()) * time.Millisecond)
			if time.Now().UTC().Format(time.DateOnly) != "2026-03-10" {
				return "", fail.Usagef("refused")
			}
			return "done", nil
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "0 */6 * * *")))
		time.Sleep(64 * time.Hour)
		n.stop()
		w.same("told", w.told(), []string{"00:00:00 a failure: c: verify failed: refused",
			"00:00:00 a failure: c: verify still fails: refused", "00:00:00 a failure: c: verify still fails: refused"})
		for _, r := range w.kept[2:] {
			if r.Passed == r.LastSuccess.Equal(w.kept[1].Finished) {
				t.Errorf("the record of %s: passed=%t, last success %s", r.Slot, r.Passed, r.LastSuccess)
			}
		}
	})
}

// Errors that differ only in figures count as equal. Errors of different members do not.
func TestErrorsThatDifferOnlyInNumbersAreAlike(t *testing.T) {
	for _, test := range []struct {
		a, b  string
		alike bool
	}{
		{"m2 is behind by 1234 entries", "m2 is behind by 77 entries", true},
		{"the clock of m1 is ahead by about 7s", "the clock of m1 is ahead by about 12s", true},
		{"the db of m1 has 1.9 GiB of a quota of 2.0 GiB", "the db of m1 has 1.8 GiB of a quota of 2.0 GiB", true},
		{"m2 does not answer (and 2 more)", "m2 does not answer (and 1 more)", true},
		{"m1 does not answer", "m2 does not answer", false},
		{"cp-1 does not answer", "cp-2 does not answer", false},
		{"dial 10.0.0.11:2379: refused", "dial 10.0.0.12:2379: refused", false},
		{"m1 is down", "m1 is down again", false},
	} {
		if got := isSameError(test.a, test.b); got != test.alike {
			t.Errorf("%q and %q: %t", test.a, test.b, got)
		}
	}
}

// If no instance is active, no run can fail. So each instance sends an event for that, again each day, and at the end.
func TestNobodyIsActive(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		b := w.ballot("c")
		b.give("a")
		broken := true
		w.opens = func(c config.Cluster) error {
			if c.Name == "d" && broken {
				return fail.WithHint(errors.New("open ca.crt: no such file"), "mount it")
			}
			return nil
		}
		n := w.start("a", named("c"), named("d"))
		w.until("08:59:00")
		b.give("")
		w.until("09:02:00") // an election
		b.give("a")
		w.until("09:30:00")
		b.fails(fail.WithHint(errors.New("no member answers"), "start them"))
		b.give("")
		w.until("09:32:00")
		if err := n.configure(func(f *config.File) { f.SpoolDir = "/elsewhere" }); err != nil { // the state continues
			t.Fatal(err)
		}
		w.until("10:00:00")
		w.until("09:59:00") // of the next day
		b.give("b")
		w.change(func() { broken = false })
		w.until("10:30:00")
		n.stop()
		w.same("told", w.told(), []string{
			"08:55:10 a failure: d: a cannot start the jobs: open ca.crt: no such file",
			"09:35:10 a failure: c: no instance runs the jobs: no member answers",
			"08:57:10 a failure: d: a cannot start the jobs: open ca.crt: no such file",
			"09:35:10 a failure: c: no instance runs the jobs: no member answers",
			"09:59:10 a recovery: c: b runs the jobs",
			"10:02:10 a recovery: d: a runs the jobs"})
		failure := w.events[0]
		expect.Equal(t, "error", failure.Error, "open ca.crt: no such file")
		expect.Equal(t, "hint", failure.Hint.Text, "mount it")
		expect.Equal(t, "cluster", failure.Cluster, "d")
		expect.Equal(t, "job", failure.Job, "")
		if since := w.events[4].Since.UTC().Format("2 15:04"); since != "10 09:30" {
			t.Errorf("recovered from %s on", since)
		}
	})
}

// Health records only changes, counts each run, and misses no slots.
func TestHealth(t *testing.T) {
	tell(t, "2026-03-10T08:59:30Z", func(w *world) {
		b := w.ballot("c")
		w.do = func(context.Context, string, Run) (string, error) {
			switch clock := time.Now().UTC().Format("15:04:05"); {
			case clock < "09:10:00" || clock > "09:30:00":
				return "healthy", nil
			case clock < "09:20:00":
				return "", fmt.Errorf("m1 is behind by %d entries", time.Now().Unix()%1000)
			}
			return "", errors.New("m1 and m2 are down")
		}
		job := w.job(jobname.Health, "* * * * *")
		job.Deadline = 5 * time.Second
		c := named("c", job)
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("09:15:30")
		b.give("")
		w.until("09:17:30")
		b.give("b")
		w.until("09:40:30")
		if last := two.of("c").Jobs[0].Last; last == nil || last.Slot.Format("15:04") != "09:40" {
			t.Errorf("last is %+v", last)
		}
		one.stop()
		two.stop()
		w.same("records", w.records(jobname.Health), []string{"10T09:00 by a", "10T09:10 by a, other: m1 is behind by 800 entries",
			"10T09:20 by b, other: m1 and m2 are down", "10T09:31 by b"})
		w.same("told", w.told(), []string{"09:10:00 a failure: c: health failed: m1 is behind by 800 entries",
			"09:18:00 b failure: c: health still fails: m1 is behind by 280 entries",
			"09:31:00 b recovery: c: the members are healthy again (was: m1 and m2 are down)"})
		if want := 41 - 2; len(w.ran) != want { // no instance was active at 09:16 and 09:17
			t.Errorf("%d runs were counted, want %d", len(w.ran), want)
		}
	})
}
