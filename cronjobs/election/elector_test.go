package election_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// settled is the time after which the preferred instance is active and all are on the list. It is between two
// renewals.
const settled = 5*lease + retry/2

// startThree starts instances on three hosts with voters, and returns them in the order in which the cluster
// prefers them.
func startThree(w *world) (first, second, third *host) {
	byName := map[string]*host{}
	names := []string{"cp-1", "cp-2", "cp-3"}
	for i, name := range names {
		byName[name] = w.host(name, w.voters[i])
		w.start(byName[name])
	}

	for len(names) > 0 {
		name := election.Prefer("production", names)
		first, second, third = second, third, byName[name]
		left := names[:0:0]
		for _, other := range names {
			if other != name {
				left = append(left, other)
			}
		}
		names = left
	}

	time.Sleep(settled)
	w.expect(first, false)
	return first, second, third
}

func (w *world) expect(h *host, unlocked bool) {
	w.t.Helper()
	if name, without := w.active(); name != h.self.Name || without != unlocked {
		w.t.Errorf("%q is active (unlocked: %t), not %s:\n%s", name, without, h.self.Name, w.diary.String())
	}
}

// expectOne returns the active host.
func (w *world) expectOne(unlocked bool) *host {
	w.t.Helper()
	name, without := w.active()
	for _, h := range w.hosts {
		if name == h.self.Name && without == unlocked {
			return h
		}
	}
	w.t.Fatalf("%q is active (unlocked: %t):\n%s", name, without, w.diary.String())
	return nil
}

// within waits until a host is active, for at most d.
func (w *world) within(d time.Duration, h *host) {
	w.t.Helper()
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		name, _ := w.active()
		if name == h.self.Name {
			w.t.Logf("active after %s", time.Since(began))
			return
		}
		if time.Since(began) > d {
			w.t.Fatalf("after %s, %q is active:\n%s", d, name, w.diary.String())
		}
	}
}

// prompt limits a takeover without a dead instance.
const prompt = lease

// bound limits every other takeover: the lease ends that long after the last renewal. Then etcd needs some
// time to notice the end of the lease, and the next instance tries within a retry period.
const bound = lease + retry

func TestTakeoverTime(t *testing.T) {
	for _, c := range []struct {
		name string
		do   func(w *world, first, second, third *host) (next *host)
		in   time.Duration
	}{
		{"killed", func(_ *world, first, second, _ *host) *host {
			first.kill()
			return second
		}, prompt},
		{"killed, and the next one as well", func(_ *world, first, second, third *host) *host {
			first.kill()
			second.kill()
			return third
		}, bound},
		{"frozen", func(_ *world, first, second, _ *host) *host {
			first.freeze()
			return second
		}, prompt},
		{"cut off", func(_ *world, first, second, _ *host) *host {
			first.set("cut", func() { first.cut = true })
			return second
		}, bound},
		{"ended", func(_ *world, first, second, _ *host) *host {
			first.now.stop()
			return second
		}, spare + time.Second},
		{"killed while etcd is without a leader for a moment", func(w *world, first, second, _ *host) *host {
			first.kill()
			time.Sleep(lease - time.Second)
			w.setQuorum(false)
			time.Sleep(time.Second)
			w.setQuorum(true) // the new leader extends all leases
			return second
		}, bound},
		{"killed under an alarm", func(w *world, first, second, third *host) *host {
			w.setAlarm(true)
			first.kill()
			if second.self.Member > third.self.Member {
				return third
			}
			return second
		}, bound + 2*retry},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1, 11, 22, 33)
				first, second, third := startThree(w)
				w.within(c.in, c.do(w, first, second, third))
			})
		})
	}
}

// An instance that returns gets its clusters back when it has stayed for a lease duration and the handover
// interrupts no job.
func TestHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		first, second, third := startThree(w)
		first.kill()
		w.within(bound, second)
		third.end()
		second.set("busy", func() { second.busy = true })
		w.start(first)
		time.Sleep(4 * lease)
		w.expect(second, false)

		// A short start of the preferred instance causes no handover.
		second.set("idle", func() { second.busy = false })
		for range 3 {
			first.end()
			time.Sleep(lease)
			w.start(first)
			time.Sleep(lease - retry)
			w.expect(second, false)
		}
		// The active instance waits for its jobs.
		for w.lockedBy() == second.self.Name {
			time.Sleep(time.Millisecond)
		}
		first.freeze()
		time.Sleep(retry)
		first.thaw()
		w.within(retry, first)

		// Under an alarm, there is no handover: the other instance could not get the lock.
		first.kill()
		w.within(bound, second)
		w.start(first)
		time.Sleep(retry)
		w.setAlarm(true)
		time.Sleep(4 * lease)
		w.expect(second, false)
		w.setAlarm(false)
		w.within(2*lease+retry, first)
	})
}

// A long outage of etcd is logged when it begins and when it ends, and not in between.
func TestWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		var log strings.Builder
		w.log = slog.NewTextHandler(&log, nil)
		h := w.host("cp-1", 11)
		p := w.start(h)
		time.Sleep(2 * lease)
		w.expect(h, false)
		w.setQuorum(false)
		time.Sleep(time.Hour)
		since, trouble := p.elector.Trouble()
		expect.Equal(t, "trouble", fmt.Sprint(trouble), "no answer")
		if age := time.Since(since); age < 50*time.Minute {
			t.Errorf("the trouble began %s ago, want at least 50 minutes", age)
		}
		if name, _ := w.active(); name != "" {
			t.Errorf("%s is active", name)
		}
		w.setQuorum(true)
		w.within(lease+4*requestTime, h) // it waits for its own old lock
		if _, err := p.elector.Trouble(); err != nil {
			t.Errorf("trouble: %v", err)
		}
		w.finish()
		var said []string
		for line := range strings.Lines(log.String()) {
			_, text, _ := strings.Cut(line, "level=")
			said = append(said, strings.TrimSpace(text))
		}
		want := []string{
			`INFO msg="this instance is active" cluster=production unlocked=false`,
			`INFO msg="this instance is no longer active" cluster=production why="this process may have lost its lock in etcd"`,
			`WARN msg="cannot take part in electing the active daemon" cluster=production why="no answer" hint=""`,
			`INFO msg="rejoined the election" cluster=production`,
			`INFO msg="this instance is active" cluster=production unlocked=false`,
			`INFO msg="this instance is no longer active" cluster=production why="context canceled"`,
		}
		if got := strings.Join(said, "\n"); got != strings.Join(want, "\n") {
			t.Errorf("log:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
		}
	})
}

// Two instances with the same name both report that, with a hint.
func TestSameName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22)
		one, two := w.start(w.host("cp-1", 11)), w.start(w.host("cp-1", 22))
		time.Sleep(lease)
		if _, err := two.elector.Trouble(); err != nil {
			t.Errorf("reported although the entry may be from the previous process: %v", err)
		}
		time.Sleep(3 * lease)
		_, first := one.elector.Trouble()
		_, err := two.elector.Trouble()
		if err == nil {
			err, first = first, err
		}
		if first != nil {
			t.Errorf("both instances are in trouble, want only one: %v; %v", first, err)
		}
		expect.Equal(t, "error", fmt.Sprint(err), "another instance has the name cp-1")
		expect.Equal(t, "hint", fail.Hint(err).Text, "give each instance its own name with --instance")
	})
}

// The name of the active instance is forgotten when its lease may have ended.
func TestActiveInstanceIsForgottenAfterItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		first, second, third := startThree(w)
		if name := second.now.elector.Active(); name != first.self.Name {
			t.Errorf("%q is active, not %s", name, first.self.Name)
		}
		second.set("cut", func() { second.cut = true })
		time.Sleep(2 * lease)
		if name := second.now.elector.Active(); name != "" {
			t.Errorf("cut off, it reports %q", name)
		}
		// Under an alarm, the standbys forget a dead instance, too.
		w.setAlarm(true)
		first.kill()
		time.Sleep(2 * lease)
		w.expect(third, true)
		second.set("back", func() { second.cut = false })
		third.freeze()
		time.Sleep(2 * retry)
		if name := second.now.elector.Active(); name == first.self.Name {
			t.Errorf("%q is active", name)
		}
	})
}

// lockedBy returns the name of the instance that has the lock.
func (w *world) lockedBy() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if k := w.keys["active"]; k != nil {
		return k.value.Name
	}
	return ""
}
