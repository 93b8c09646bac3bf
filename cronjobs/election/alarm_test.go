package election_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// During an alarm, exactly one instance acts: first those on the attendance list, in their order; if all were
// restarted, the one on the host of the voter with the lowest id. After the alarm, one instance has the lock.
func TestAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		startThree(w)
		one, two, three := w.hosts[0], w.hosts[1], w.hosts[2]
		w.setAlarm(true)
		had := w.expectOne(false)
		had.freeze()
		time.Sleep(bound + 3*retry)
		had.thaw() // its entry on the list has expired
		time.Sleep(2 * lease)
		has := w.expectOne(true)
		if has == had {
			t.Errorf("%s is active again, want another instance", had.self.Name)
		}
		if has != one && has != two {
			t.Errorf("%s is active, want %s or %s", has.self.Name, one.self.Name, two.self.Name)
		}
		for _, h := range w.hosts {
			h.kill()
		}
		time.Sleep(2 * lease)
		w.start(two)
		w.start(three)
		time.Sleep(2 * lease)
		if name, _ := w.active(); name != "" {
			t.Errorf("%s is active, although another instance may be", name)
		}
		w.start(one)
		w.within(2*retry, one)
		w.expect(one, true)
		w.setAlarm(false)
		time.Sleep(2 * lease)
		w.expectOne(false)
	})
}

// Under an alarm, every instance knows which one acts.
func TestActiveUnderAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		startThree(w)
		w.setAlarm(true)
		w.expectOne(false).kill()
		time.Sleep(bound + 3*retry)
		acts := w.expectOne(true)
		for _, h := range w.hosts {
			if h.now == nil {
				continue
			}
			if name := h.now.elector.Active(); name != acts.self.Name {
				t.Errorf("%s reports %q as active, want %s", h.self.Name, name, acts.self.Name)
			}
			h.mu.Lock()
			if h != acts && h.other != acts.self.Name {
				t.Errorf("%s: Taken was called with %q", h.self.Name, h.other)
			}
			h.mu.Unlock()
		}
	})
}

// If the entry of the acting instance is not renewed, the instance stops, and the next one on the list acts.
func TestEntryExpiresUnderAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		first, _, _ := startThree(w)
		w.setAlarm(true)
		first.kill()
		time.Sleep(bound + 3*retry)
		has := w.expectOne(true)
		has.set("faint", func() { has.faint = true })
		time.Sleep(bound + 3*retry)
		if next := w.expectOne(true); next == has {
			t.Errorf("%s is still active", has.self.Name)
		}
	})
}

// An instance that starts at the very end of an alarm gets the lock without having seen the alarm. It does
// not act until the instance without a lock has stopped.
func TestLockTakenAtTheEndOfAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		w.setAlarm(true)
		one, two := w.host("cp-1", 11), w.host("cp-2", 22)
		w.start(one)
		time.Sleep(lease)
		w.expect(one, true)
		one.freeze()
		w.setAlarm(false)
		w.start(two)
		time.Sleep(lease - retry)
		if name, _ := w.active(); w.lockedBy() != "cp-2" || name != "" {
			t.Errorf("%q has the lock, and %q is active:\n%s", w.lockedBy(), name, w.diary.String())
		}
		one.thaw()
		time.Sleep(spare)
		w.expect(two, false)
		w.mu.Lock()
		defer w.mu.Unlock()
		for term := range w.terms {
			if term.host.host == one {
				t.Errorf("%s has not stopped:\n%s", one.self.Name, w.diary.String())
			}
		}
	})
}

// The last holder of the lock is cut off during an alarm, and learns of it only from the attendance list.
// When it has the lock again, it waits for the instance that acts without a lock.
func TestAlarmSeenOnlyInAttendance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22)
		had, acts := w.host("cp-1", 11), w.host("cp-2", 22)
		if election.Prefer("production", []string{"cp-1", "cp-2"}) == "cp-1" {
			had, acts = acts, had
		}
		had.busy = true
		w.start(had)
		time.Sleep(2 * lease)
		w.start(acts)
		time.Sleep(2 * lease)
		w.expect(had, false)
		had.set("cut", func() { had.cut = true })
		w.setAlarm(true)
		time.Sleep(3 * lease)
		w.expect(acts, true)
		had.set("back at its next look", func() {
			had.looks = func() {
				had.set("reachable", func() { had.cut = false })
				time.AfterFunc(retry/4, func() { // while it waits for the preferred instance
					w.setAlarm(false)
					acts.set("cut", func() { acts.cut = true })
				})
			}
		})
		w.locksAndWaits(had, acts, retry)
	})
}

// Two instances without a member on their hosts start during an alarm, and both act. After the alarm, the one
// that gets the lock waits for the other one, which is cut off.
func TestLockAfterTwoActedUnderAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		w.setAlarm(true)
		one, two := w.host("cp-1", 0), w.host("cp-2", 0)
		w.start(one)
		w.start(two)
		time.Sleep(2 * lease)
		if got := w.inTerm(); len(got) != 2 {
			t.Fatalf("%s act without a lock", got)
		}
		two.set("cut", func() { two.cut = true })
		w.setAlarm(false)
		time.Sleep(2 * retry)
		expect.Equal(t, "holder of the lock", w.lockedBy(), "cp-1")
		expect.Equal(t, "instances that act", w.inTerm(), []string{"cp-2"})
		time.Sleep(lease)
		w.expect(one, false)
	})
}

// inTerm returns the names of the instances with a current term, sorted.
func (w *world) inTerm() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var names []string
	for t := range w.terms {
		names = append(names, t.host.self.Name)
	}
	slices.Sort(names)
	return names
}

// A lock that arrives when the term without a lock has just ended is released, because other instances may
// have seen the end of the term.
func TestLockArrivesAfterTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		p := &process{host: w.host("cp-1", 11)}
		late := &lateLock{process: p}
		w.setAlarm(true)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		terms := 0
		election.New(election.Options{
			Cluster: "production", Self: "cp-1", Registry: late, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		}).Run(ctx, func(ctx context.Context, term election.Term) {
			terms++
			if !term.Unlocked {
				t.Error("active under a lock that came too late")
			}
			<-ctx.Done()
		})
		if terms != 1 || late.released != 1 {
			t.Errorf("%d terms, and the lock was released %d times", terms, late.released)
		}
	})
}

// lateLock is a registry under an alarm. Its second call of Lead takes longer than a term, and returns a
// lock.
type lateLock struct {
	*process
	asked, released int
}

func (l *lateLock) Lead(ctx context.Context) (election.Lock, error) {
	if l.asked++; l.asked != 2 {
		return nil, election.ErrAlarmed
	}
	time.Sleep(lease)
	return l, nil
}

func (l *lateLock) Attending(context.Context) (election.Attendance, error) {
	a := election.Attendance{Voters: []uint64{11}, Self: &l.self, Alarmed: true}
	if l.asked > 1 {
		a.Self = nil
	}
	return a, nil
}

func (l *lateLock) Held(time.Duration) error { return nil }

func (l *lateLock) Release(context.Context) error {
	l.released++
	return nil
}

// The list is empty, and the instance on the host of the lowest voter acts. It stops when another instance is
// on the list.
func TestStopsWhenAnotherAttends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		w.setAlarm(true)
		one := w.host("cp-1", 11)
		w.start(one)
		time.Sleep(2 * lease)
		w.expect(one, true)
		w.mu.Lock()
		w.keys["cp-2"] = &key{value: election.Instance{Name: "cp-2", Member: 22}, expires: time.Now().Add(lease)}
		w.mu.Unlock()
		time.Sleep(retry + spare)
		if name, _ := w.active(); name != "" {
			t.Errorf("%s is active:\n%s", name, w.diary.String())
		}
		time.Sleep(lease)
		w.expect(one, true)
	})
}

// crossing is an etcd whose alarm ends between two requests.
type crossing struct{ *process }

func (c crossing) Lead(context.Context) (election.Lock, error) { return nil, election.ErrAlarmed }

func (c crossing) Attending(context.Context) (election.Attendance, error) {
	return election.Attendance{Active: "cp-2", Self: &c.self}, nil
}

// An instance does not act if the attendance list shows that another one has taken the lock meanwhile.
func TestLockTakenBetweenTwoRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		election.New(election.Options{
			Cluster:  "production",
			Self:     "cp-1",
			Registry: crossing{&process{host: w.host("cp-1", 11)}},
			Now:      time.Now,
			Log:      slog.New(slog.DiscardHandler),
		}).Run(ctx, func(context.Context, election.Term) { t.Error("it is active") })
	})
}

// All instances have started during an alarm, and none is on the host of the lowest voter.
// The next one acts only while a backup is due.
func TestNextInstanceTakesDueBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		w.setAlarm(true)
		two, three := w.host("cp-2", 22), w.host("cp-3", 33)
		w.start(two)
		w.start(three)
		for range 2 {
			time.Sleep(time.Hour)
			if name, _ := w.active(); name != "" {
				t.Errorf("%s is active, although no backup is due", name)
			}
			for _, h := range w.hosts {
				h.set("a backup is due", func() { h.due = 1 })
			}
			w.within(2*retry, two)
			w.expect(two, true)
			for _, h := range w.hosts {
				h.set("it was taken", func() { h.due = 0 })
			}
			time.Sleep(2 * lease)
		}
	})
}

// An instance logs once which one acts instead of it.
func TestLogsWhoActsInstead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22)
		var log strings.Builder
		w.log = slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})
		w.setAlarm(true)
		w.start(w.host("cp-2", 22))
		time.Sleep(time.Hour)
		w.finish()
		_, text, _ := strings.Cut(log.String(), "level=")
		if want := `WARN msg="this daemon is not taking backups: an etcd alarm is blocking the election lock, ` +
			`and another daemon has priority during an alarm" ` +
			`cluster=production instance="the daemon on the same host as the voter with the lowest member ` +
			`id"`; strings.TrimSpace(text) != want {
			t.Errorf("log:\n%s\nwant:\n%s", log.String(), want)
		}
	})
}
