package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// found adds a backup without a record: its instance was killed before it wrote one.
func (w *world) found(slot string, missed int) {
	r := w.ranAt(slot)
	r.Missed = missed
	w.unrecorded["c"] = &r
}

// recorded adds a record of an instance that does not exist any more.
func (w *world) recorded(slot string) {
	r := w.ranAt(slot)
	r.Instance = "z"
	w.newest["c/"+string(jobname.Snapshot)] = &r
}

// ranAt returns the record of a backup for a slot.
func (w *world) ranAt(slot string) status.Record {
	at, err := time.Parse("15:04", slot)
	if err != nil {
		w.t.Fatal(err)
	}
	at = at.AddDate(2026, 2, 9)
	return status.Record{Cluster: "c", Job: jobname.Snapshot, Slot: at, Started: at, Finished: at.Add(time.Minute), Passed: true}
}

// An instance was killed after its backup, and had counted missed slots. The next record reports them, and the one after it
// does not.
func TestMissedSlotsOfAKilledInstance(t *testing.T) {
	tell(t, "2026-03-10T12:10:00Z", func(w *world) {
		w.found("12:00", 2)
		n := w.start("b", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		w.until("12:50:00")
		n.stop()
		w.until("14:30:00")
		n = w.start("b", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		w.until("15:10:00")
		n.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T14:00 by b, 3 missed", "10T15:00 by b"})
	})
}

// The record of a run by hand also counts the slots that a killed instance has missed.
func TestMissedSlotsOfAKilledInstanceOnce(t *testing.T) {
	tell(t, "2026-03-10T12:10:00Z", func(w *world) {
		w.found("12:00", 2)
		n := w.node("job", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		for range 2 {
			if _, err := n.Once(context.Background(), "c", jobname.Snapshot); err != nil {
				t.Error(err)
			}
		}
		w.same("records", w.records(jobname.Snapshot), []string{"10T12:10 by job, 2 missed", "10T12:10 by job"})
	})
}

// A passive instance reads the stores between a backup and its record, and the record counts the missed slots. When
// the passive instance becomes active, it does not count them again.
func TestMissedSlotsOfLateRecord(t *testing.T) {
	tell(t, "2026-03-10T12:10:00Z", func(w *world) {
		b := w.ballot("c")
		b.give("a")
		w.found("12:00", 2)
		n := w.start("b", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		w.until("12:15:00")
		w.recorded("12:00")
		b.give("b")
		w.until("13:10:00")
		n.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T13:00 by b"})
	})
}

// The same holds if the run was slow, so that its backup began in a later slot than its own.
func TestMissedSlotsOfLateRecordOfSlowRun(t *testing.T) {
	tell(t, "2026-03-10T12:10:00Z", func(w *world) {
		b := w.ballot("c")
		b.give("a")
		w.found("12:00", 3)
		n := w.start("b", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		w.until("12:15:00")
		w.change(func() {
			slow := w.ranAt("11:00")
			slow.Instance, slow.Missed, slow.Finished = "a", 2, time.Now()
			w.keep(slow)
			delete(w.unrecorded, "c") // the backup belongs to this record
		})
		b.give("b")
		w.until("13:10:00")
		n.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T11:00 by a, 2 missed", "10T13:00 by b, 1 missed"})
	})
}

// If the last record was unknown when runs were recorded, the first of these records counts the missed slots,
// and only that one.
func TestMissedSlotsWithUnknownLastRecord(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.found("07:00", 2)
		w.last = func(string) error { return errors.New("no route") }
		n := w.start("b", named("c", w.job(jobname.Snapshot, "0 * * * *")))
		w.until("10:01:00")
		w.same("records that wait", w.records(jobname.Snapshot), nil)
		w.change(func() { w.last = nil })
		w.until("11:10:00")
		n.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T09:00 by b, 3 missed", "10T10:00 by b", "10T11:00 by b"})
	})
}

// A backup exists, and its record still waits in the instance that has made it. When the stores can be read
// again, the record is written with all its details, and so are the other waiting ones.
func TestWaitingRecordOfFoundBackup(t *testing.T) {
	for _, test := range []struct {
		name   string
		until  string // the stores cannot be read
		found  string
		missed int // according to the stores
		want   []string
	}{
		{"its own", "09:01:00", "09:00", 2, []string{"10T09:00 by b, 2 missed, 2 tries", "10T10:00 by b", "10T11:00 by b"}},
		{"the newer one of two", "10:01:00", "10:00", 2, []string{"10T09:00 by b, 2 missed, 2 tries", "10T10:00 by b", "10T11:00 by b"}},
		{"the older one of two, where one behind it has failed in a store", "10:01:00", "09:00", 2, []string{
			"10T09:00 by b, 2 missed, 2 tries", "10T10:00 by b", "10T11:00 by b",
		}},
		{"beside a backup of 08:00 without a record", "09:01:00", "09:00", 1, []string{
			"10T09:00 by b, 1 missed, 2 tries", "10T10:00 by b", "10T11:00 by b",
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			tell(t, "2026-03-10T08:50:00Z", func(w *world) {
				w.recorded("06:00")
				w.last = func(string) error { return errors.New("no route") }
				w.do = func(_ context.Context, _ string, r Run) (string, error) {
					if r.Slot.Hour() == 9 && r.Attempt == 1 {
						return "", errors.New("no leader")
					}
					return "saved", nil
				}
				n := w.start("b", named("c", w.job(jobname.Snapshot, "0 * * * *")))
				w.until(test.until)
				w.same("records that wait", w.records(jobname.Snapshot), nil)
				w.change(func() { w.last = nil; w.found(test.found, test.missed) })
				w.until("11:10:00")
				n.stop()
				w.same("records", w.records(jobname.Snapshot), test.want)
			})
		})
	}
}

// The same applies after a reload.
func TestWaitingRecordAfterReload(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.recorded("06:00")
		w.add = func(status.Record) (bool, error) { return false, errors.New("read-only") }
		c := named("c", w.job(jobname.Snapshot, "0 * * * *"))
		n := w.start("b", c) // and catches 08:00 up
		w.until("09:01:00")
		w.found("09:00", 1)
		if err := n.configure(func(f *config.File) { f.Clusters[0].Keep.Last = 3 }); err != nil {
			t.Fatal(err)
		}
		w.until("09:30:00")
		w.change(func() { w.add = nil })
		w.until("10:10:00")
		n.stop()
		w.same("records", w.records(jobname.Snapshot), []string{"10T08:00 by b, 1 missed", "10T09:00 by b", "10T10:00 by b"})
	})
}

// Each slot without a backup is reported once, even if an instance was killed after a backup, and other
// records still wait.
func TestEachMissedSlotIsReportedOnce(t *testing.T) {
	tell(t, "2026-03-10T13:10:00Z", func(w *world) {
		for _, test := range []struct {
			waiting []string
			found   string
			missed  int    // since 06:00
			want    string // the reported slots
		}{
			{nil, "", 0, ""},
			{[]string{"09:00", "11:00"}, "", 0, "09:00 2, 11:00 1"},
			{[]string{"06:00", "08:00"}, "", 0, "08:00 1"},
			{nil, "09:00", 2, "found 2"},
			{[]string{"09:00"}, "07:00", 0, "09:00 1"},
			{[]string{"11:00"}, "09:00", 2, "11:00 3"},
			{[]string{"08:00", "11:00"}, "11:00", 3, "08:00 1, 11:00 2"},
			{[]string{"08:00"}, "11:00", 2, "08:00 1, found 1"},
			{[]string{"08:00"}, "11:00", 1, "08:00 1"},
			{[]string{"08:00", "12:00"}, "10:00", 2, "08:00 1, 12:00 2"},
		} {
			w.recorded("06:00")
			last, j := w.newest["c/snapshot"], newJob("c", w.job(jobname.Snapshot, "0 * * * *"), time.Now())
			for _, slot := range test.waiting {
				r := w.ranAt(slot)
				r.Instance = "b"
				j.setLast(&r)
				j.unsaved = append(j.unsaved, unsavedRecord{record: r})
			}
			var found *status.Record
			if test.found != "" {
				r := w.ranAt(test.found)
				r.Missed = test.missed
				found = &r
			}
			j.mergeRecords(last, found)
			var told []string
			for _, u := range j.unsaved {
				told = append(told, fmt.Sprintf("%s %d", u.record.Slot.Format("15:04"), u.record.Missed))
			}
			if n := unreportedMisses(j.last); n > 0 {
				told = append(told, fmt.Sprintf("found %d", n))
			}
			when := fmt.Sprintf("%s waits, %s was found with %d", test.waiting, test.found, test.missed)
			expect.Equal(t, when, strings.Join(told, ", "), test.want)
			if found != nil {
				expect.Equal(t, when+": missed slots of the found record", found.Missed, test.missed)
			}
		}
	})
}

// If no store accepts the records of an instance, it hands over after a while, since another instance may
// reach a store.
func TestLongWaitingRecordAllowsHandover(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.add = func(status.Record) (bool, error) { return false, errors.New("stale file handle") }
		n := w.start("a", named("c", w.job(jobname.Verify, "*/5 * * * *")))
		for _, at := range []struct {
			clock string
			idle  bool
		}{{"08:59:30", true}, {"09:00:30", false}, {"09:09:30", false}, {"09:10:30", true}, {"09:20:30", true}} {
			w.until(at.clock)
			if got := n.clusters[0].isIdle(); got != at.idle {
				t.Errorf("at %s idle is %t", at.clock, got)
			}
		}
		n.stop()
	})
}

// Each record that no store accepts is logged once.
func TestUnsavedRecordsAreLogged(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.log = new(strings.Builder)
		w.add = func(r status.Record) (bool, error) {
			return false, fmt.Errorf("no room for %s", r.Slot.Format("15:04"))
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("11:30:00")
		w.change(func() { w.add = nil })
		w.until("12:10:00")
		n.stop()
		w.same("records", w.records(jobname.Verify), []string{"10T09:00 by a", "10T10:00 by a", "10T11:00 by a", "10T12:00 by a"})
		var said []string
		for line := range strings.Lines(w.log.String()) {
			if strings.HasPrefix(line, "level=ERROR") {
				said = append(said, strings.TrimSpace(line))
			}
		}
		const kept = `level=ERROR msg="cannot save this job's result to any store yet" cluster=c job=verify ` +
			`slot=2026-03-10T%s:00.000Z error="no room for 09:00"`
		w.same("said", said, []string{fmt.Sprintf(kept, "09:00"), fmt.Sprintf(kept, "10:00"), fmt.Sprintf(kept, "11:00")})
	})
}

// A lost answer does not count as a second run of the slot, but an unexpected record does.
func TestSlotRunTwice(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.add = func(r status.Record) (bool, error) {
			switch r.Slot.Hour() {
			case 9:
				return true, errors.New("connection reset") // but the record is stored
			case 10:
				w.keep(r) // by another one
			}
			return true, nil
		}
		n := w.start("a", named("c", w.job(jobname.Verify, "0 * * * *")))
		w.until("09:30:00")
		if got := n.of("c").Troubles; len(got) != 1 || got[0].Err != "write the record: connection reset" {
			t.Errorf("a lost answer: %+v", got)
		}
		w.until("10:30:00")
		n.stop()
		if got := n.of("c").Troubles; len(got) != 1 || !strings.HasPrefix(got[0].Err,
			"the job scheduled for 2026-03-10T10:00:00Z was run twice: ") {
			t.Errorf("run twice: %+v", got)
		}
	})
}

// The record of an audit has its result, also if a check failed. What an audit finds does not pass within minutes, so it is
// not tried again.
func TestRecordOfAnAudit(t *testing.T) {
	tell(t, "2026-03-10T12:10:00Z", func(w *world) {
		w.do = func(_ context.Context, _ string, r Run) (string, error) {
			r.Audited(&status.Audit{Summary: "one node"})
			return "", fail.As(fail.ErrFindings, errors.New("nothing is left"))
		}
		n := w.start("a", named("c", w.job(jobname.Audit, "0 * * * *")))
		w.until("13:30:00")
		n.stop()
		w.same("records", w.records(jobname.Audit), []string{"10T13:00 by a, other: nothing is left"})
		r := w.newest["c/audit"]
		expect.Equal(t, "attempts", r.Attempts, 1)
		if r.Audit == nil {
			w.t.Fatalf("got a record without an audit, want one with it: %+v", r)
		}
		expect.Equal(t, "summary of the audit", r.Audit.Summary, "one node")
	})
}
