package cronjobs

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// The loss of all data is told once by the active instance, within a minute, and so is its end. An observation that cannot
// tell does not end it.
func TestLostData(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		b := w.ballot("c")
		c := named("c", w.job(jobname.Verify, "@yearly"))
		one, two := w.start("a", c), w.start("b", c)
		b.give("a")
		w.until("09:10:00")
		lost := &status.Lost{Members: "m1", Revision: 812, Backup: "b1", Store: "s3", Had: 48213}
		w.change(func() { w.lost = lost })
		w.until("09:11:00")
		told := w.told()
		text := "a emergency: c: the cluster has lost its data: m1 has revision 812, but backup b1 in s3 has revision 48,213"
		if len(told) != 1 {
			w.t.Fatalf("got %d events after a minute, want 1: %+v", len(told), told)
		}
		expect.Contains(t, told[0], text)
		expect.Contains(t, w.events[0].Hint, "etcdha recover")
		w.until("09:30:00")
		w.change(func() { w.lost, w.quorum = nil, func() bool { return false } })
		w.until("09:40:00")
		w.change(func() { w.lost, w.quorum = lost, nil })
		w.until("09:50:00")
		if again := w.told(); len(again) != 1 {
			t.Errorf("it was told again: %q", again)
		}
		w.change(func() { w.lost = nil })
		w.until("09:51:00")
		one.stop()
		two.stop()
		if len(w.events) != 2 {
			w.t.Fatalf("got %d events in the end, want 2: %+v", len(w.events), w.events)
		}
		expect.Equal(t, "kind of the last event", w.events[1].Kind, notify.Recovery)
		if w.events[1].Since.IsZero() {
			t.Errorf("the recovery does not say when the loss began: %+v", w.events[1])
		}
	})
}

// An alert that is not renewed would end while the data are still lost.
func TestDataLossAlertIsRepeatedDaily(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		w.ballot("c").give("a")
		n := w.start("a", named("c", w.job(jobname.Verify, "@yearly")))
		w.change(func() { w.lost = &status.Lost{Members: "m1", Revision: 812, Backup: "b1", Store: "s3", Had: 48213} })
		time.Sleep(reminderPeriod + time.Hour) // in the time of the story
		n.stop()
		if len(w.events) != 2 {
			w.t.Fatalf("got %d events after a day, want 2: %+v", len(w.events), w.events)
		}
		expect.Equal(t, "kind of the reminder", w.events[1].Kind, notify.Emergency)
		expect.Equal(t, "subject of the reminder", w.events[1].Subject, notify.Data)
	})
}

// A backup of a new lineage that is not suspicious, as after a restore, is told once, and so is a suspicious one.
func TestNewLineage(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		backup := func(id, lineage string) status.Backup {
			return status.Backup{ID: id, Lineage: lineage, Started: time.Now(), Rung: status.Listed}
		}
		see := func(all ...status.Backup) {
			w.change(func() { w.stores = []status.Store{{Name: "s3", Read: time.Now(), Backups: all}} })
		}
		w.ballot("c").give("a")
		first := backup("b1", "c1-a")
		see(first)
		n := w.start("a", stored(named("c", w.job(jobname.Verify, "@yearly")), "s3"))
		w.until("09:10:00")
		second := backup("b2", "c1-a")
		see(first, second)
		w.until("09:20:00")
		third := backup("b3", "c1-b")
		see(first, second, third)
		w.until("09:40:00")
		if told := w.told(); len(told) != 1 || !strings.Contains(told[0], "a notice: c: backup b3 begins a new lineage") {
			t.Errorf("told: %q", told)
		}
		fourth := backup("b4", "c1-b")
		fourth.Suspicious = "has 8 keys"
		see(first, second, third, fourth)
		w.until("09:50:00")
		n.stop()
		told := w.told()
		if len(told) != 2 {
			w.t.Fatalf("got %d events after a large deletion, want 2: %+v", len(told), told)
		}
		expect.Contains(t, told[1], "the newest backup is suspicious")
		expect.Contains(t, w.events[1].Hint, "in the store s3: etcdha snapshot accept b4")
	})
}

// After a restore, the capture begins a lineage in its store, and the job snapshot another one in the second store.
func TestOneRestoreIsOneNotice(t *testing.T) {
	tell(t, "2026-03-10T08:59:00Z", func(w *world) {
		backups := make(map[string][]status.Backup)
		save := func(store, lineage string) {
			backups[store] = append(backups[store], status.Backup{ID: lineage, Lineage: lineage, Started: time.Now(), Rung: status.Listed})
			w.change(func() {
				w.stores = []status.Store{
					{Name: "s3", Read: time.Now(), Backups: backups["s3"]}, {Name: "disk", Read: time.Now(), Backups: backups["disk"]},
				}
			})
		}
		w.ballot("c").give("a")
		save("s3", "c1-a")
		save("disk", "c1-a")
		n := w.start("a", stored(named("c", w.job(jobname.Verify, "@yearly")), "s3", "disk"))
		w.until("09:10:00")
		save("disk", "c1-b")
		w.until("09:12:00")
		save("s3", "c1-c")
		w.until("09:14:00")
		n.stop()
		if told := w.told(); len(told) != 1 {
			t.Errorf("told: %q", told)
		}
	})
}
