package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// With the real elector, another instance takes over when the lease of a killed instance is over, or at once
// after an instance has ended in order.
func TestRealElector(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		table := &table{}
		c := named("c", w.job(jobname.Snapshot, "* * * * *"))
		start := func(name string) *node {
			n := w.node(name, c)
			table.seat(n)
			n.run()
			return n
		}
		one := start("a")
		w.until("08:52:30")
		if s := one.of("c"); !s.Here || s.Active != "a" {
			t.Errorf("a says here=%t, active=%q", s.Here, s.Active)
		}
		two := start("b")
		w.until("08:55:30")
		one.kill()
		w.until("08:55:50")
		if s := two.of("c"); !s.Here || s.Active != "b" {
			t.Errorf("20 s after the end of a: here=%t, active=%q", s.Here, s.Active)
		}
		w.until("08:57:30")
		two.stop()
		three := start("d")
		w.until("08:59:30")
		three.stop()
		if got := w.records(jobname.Snapshot); len(got) != 10 || got[len(got)-1] != "10T08:59 by d" {
			t.Errorf("records: %q", got)
		}
		for _, r := range w.kept {
			if r.Missed != 0 {
				t.Errorf("slot %s says %d missed", r.Slot, r.Missed)
			}
		}
	})
}

// An instance that cannot take backups, such as with a broken mount on its host, leaves the cluster to
// another one for a day, even if the cluster prefers it.
func TestUnfitInstanceHandsOver(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		preferred, other := w.pair(named("c", w.job(jobname.Snapshot, "0 * * * *")), fail.Usagef("no key"))
		w.until("15:10:00")
		preferred.stop()
		other.stop()
		want := []string{"10T08:00 by " + preferred.name + ", usage: no key", "10T09:00 by " + preferred.name + ", usage: no key"}
		for hour := 9; hour <= 15; hour++ { // the last failed slot first
			want = append(want, fmt.Sprintf("10T%02d:00 by %s", hour, other.name))
		}
		w.same("records", w.records(jobname.Snapshot), want)
	})
}

// Failures within seconds have one cause, which may end as quickly.
func TestBriefFailureKeepsInstance(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		w.do = func(context.Context, string, Run) (string, error) {
			if at := time.Now().Format("04:05"); at > "52:00" && at < "52:28" {
				return "", errors.New("unreachable")
			}
			return "", nil
		}
		preferred, other := w.pair(named("c", w.job(jobname.Snapshot, "*/5 * * * * *")), nil)
		w.until("08:54:00")
		preferred.stop()
		other.stop()
		failed := 0
		for _, r := range w.kept {
			if r.Instance != preferred.name {
				t.Errorf("%s has run %s", r.Instance, r.Slot)
			}
			if !r.Passed {
				failed++
			}
		}
		if failed != 5 {
			t.Errorf("%d have failed, want 5", failed)
		}
	})
}

// pair starts two instances, a minute apart: the preferred one, whose runs may all fail, and another one.
func (w *world) pair(c config.Cluster, fails error) (preferred, other *node) {
	table, a, b := &table{}, w.node("a", c), w.node("b", c)
	preferred, other = a, b
	if election.Prefer(c.Name, []string{"a", "b"}) == "b" {
		preferred, other = b, a
	}
	preferred.fails = fails
	for _, n := range []*node{preferred, other} {
		table.seat(n)
		n.run()
		time.Sleep(time.Minute)
	}
	return preferred, other
}

// table has the locks and the attendance list of a cluster.
type table struct {
	mu    sync.Mutex
	there []election.Instance
	owner *node
	until time.Time // end of the lease of a killed owner
}

// seat gives an instance the real elector.
func (t *table) seat(n *node) {
	n.o.Elect = func(c config.Cluster, of Candidate) Elector {
		return election.New(election.Options{
			Cluster:  c.Name,
			Self:     n.name,
			Registry: &seat{t, n},
			Idle:     of.Idle,
			Fit:      of.Fit,
			Due:      of.Due,
			Taken:    of.Taken,
			CutOff:   of.CutOff,
			Now:      time.Now,
			Log:      slog.New(slog.DiscardHandler),
		})
	}
}

// seat is the registry of one instance.
type seat struct {
	*table
	node *node
}

func (s *seat) Lead(context.Context) (election.Lock, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.owner != nil && s.owner.killed() && s.until.IsZero() {
		s.until = time.Now().Add(leaseLeft)
	}
	if s.owner != nil && (s.until.IsZero() || time.Now().Before(s.until)) {
		return nil, &election.TakenError{Who: s.owner.name}
	}
	if s.node.killed() {
		return nil, errCut
	}
	s.owner, s.until = s.node, time.Time{}
	return &held{s}, nil
}

func (s *seat) Attend(context.Context) (election.Lock, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.there = append(s.there, election.Instance{Name: s.node.name})
	return &entry{held{s}}, nil
}

func (s *seat) Attending(context.Context) (election.Attendance, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return election.Attendance{Instances: slices.Clone(s.there)}, nil
}

// entry is an entry of the attendance list.
type entry struct{ held }

func (e *entry) Release(context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.there = slices.DeleteFunc(e.there, func(i election.Instance) bool { return i.Name == e.node.name })
	return nil
}

func (s *seat) Freed(ctx context.Context) error {
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

type held struct{ *seat }

func (h *held) Held(time.Duration) error {
	if h.node.killed() {
		return errors.New("no answer")
	}
	return nil
}

func (h *held) Release(context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.owner == h.node && !h.node.killed() {
		h.owner = nil
	}
	return nil
}

// alarmed is the registry of an instance with a member on its host, under an alarm that allows no lock.
type alarmed struct {
	self   election.Instance
	voters []uint64
}

func (*alarmed) Lead(context.Context) (election.Lock, error)   { return nil, election.ErrAlarmed }
func (*alarmed) Attend(context.Context) (election.Lock, error) { return nil, election.ErrAlarmed }

func (a *alarmed) Attending(context.Context) (election.Attendance, error) {
	return election.Attendance{Self: &a.self, Voters: a.voters, Alarmed: true}, nil
}

func (*alarmed) Freed(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// underAlarm gives an instance the real elector, under an alarm, with a member of the voters 1 to 3 on its host.
func (n *node) underAlarm(member uint64) {
	n.o.Elect = func(c config.Cluster, of Candidate) Elector {
		return election.New(election.Options{
			Cluster:  c.Name,
			Self:     n.name,
			Idle:     of.Idle,
			Fit:      of.Fit,
			Due:      of.Due,
			Taken:    of.Taken,
			Alarmed:  of.Alarmed,
			Registry: &alarmed{election.Instance{Name: n.name, Member: member}, []uint64{1, 2, 3}},
			Now:      time.Now,
			Log:      slog.New(slog.DiscardHandler),
		})
	}
}

// Under an alarm, no instance runs a job that needs the lock. A request for one is refused at once, whichever instance takes the
// backups, and names the command that does the work.
func TestOnceUnderAlarm(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		for member := range uint64(2) {
			n := w.node("job", named("c", w.job(jobname.Defrag, "@daily"), w.job(jobname.Snapshot, "0 * * * *")))
			n.underAlarm(member + 1)
			begin := time.Now()
			_, err := n.Once(context.Background(), "c", jobname.Defrag)
			expect.ErrorIs(t, err, fail.ErrUnsafe)
			expect.Equal(t, "error", fmt.Sprint(err), "cannot run the defrag job for cluster c: the job needs a lock in etcd, "+
				"but etcd grants no locks while an alarm is active")
			want := status.ByHand(jobname.Defrag).Text + "; etcdha alarm list shows how to clear the alarm"
			expect.Equal(t, "hint", fail.Hint(err).Text, want)
			if waited := time.Since(begin); waited > election.DefaultLeaseDuration {
				t.Errorf("it has waited for %s", waited)
			}
			if _, err := n.Once(context.Background(), "c", jobname.Snapshot); err != nil {
				t.Errorf("Once: %v", err)
			}
		}
		if got := w.records(jobname.Snapshot); len(got) != 2 || len(w.tries(jobname.Defrag)) > 0 {
			t.Errorf("backups: %q, defragmentations: %q", got, w.tries(jobname.Defrag))
		}
	})
}

// Under an alarm, the instance on the host of the voter with the lowest id does not know that its backups
// fail. After enough time for its backup, the next instance takes the backups, and the third one does
// nothing.
func TestFirstInstanceFailsUnderAlarm(t *testing.T) {
	tell(t, "2026-03-10T09:00:07Z", func(w *world) {
		c := stored(named("c", w.job(jobname.Snapshot, "0 * * * *")), "s3")
		w.do = func(ctx context.Context, _ string, _ Run) (string, error) {
			began := time.Now()
			_, err := takes(50*time.Minute)(ctx, "", Run{})
			if err == nil {
				w.change(func() { w.stores[0].Backups = []status.Backup{{ID: "b", Started: began, Rung: status.Listed}} })
			}
			return "", err
		}
		w.stores = []status.Store{{Name: "s3", Read: time.Now().AddDate(0, 0, 1)}}
		var nodes []*node
		for i, name := range []string{"a", "b", "c"} {
			n := w.node(name, c)
			if name == "a" {
				n.fails = fail.Usagef("no room")
			}
			n.underAlarm(uint64(i + 1))
			n.run()
			nodes = append(nodes, n)
		}
		w.until("13:30:00")
		for _, n := range nodes {
			n.stop()
		}
		w.same("tries", w.tries(jobname.Snapshot), []string{"09:00:07 for 09:00 by a", "10:00:00 for 10:00 by a", "10:15:07 for 10:15 by b",
			"11:00:00 for 11:00 by a", "12:00:00 for 12:00 by a", "12:15:01 for 12:15 by b", "13:00:00 for 13:00 by a"})
	})
}
