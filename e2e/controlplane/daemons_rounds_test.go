//go:build linux

package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// slack is the allowed delay beyond the limit of the election. Two cores run three members of etcd, three
// daemons and the store, so timers and processes can be late.
const slack = 5 * time.Second

// failure is what happens to the host of the active daemon.
type failure struct {
	what string
	// do causes the failure, and returns the function that ends it.
	do func(f *fleet, t *term) (undo func())
	// worst is the most dangerous moment for it, "" if all are alike.
	worst string
}

var failures = []failure{
	{"it is killed", (*fleet).killActive, "manifest.json"},
	{"it is suspended for longer than its lease", (*fleet).suspendActive, "db.zst"},
	{"its host is cut off", (*fleet).cutOff, ""},
	{"its host is cut off from the other members, but not from the store", (*fleet).cutOffFromMembers, "db.zst"},
	{"it is asked to end", (*fleet).endActive, ""},
	{"it is killed, and the leader of etcd hangs", (*fleet).killActiveAndLeader, ""},
}

func (f *fleet) killActive(t *term) func() {
	t.by.kill()
	return t.by.run
}

func (f *fleet) endActive(t *term) func() {
	t.by.end(f.t)
	return t.by.run
}

func (f *fleet) suspendActive(t *term) func() {
	t.life.stopped = append(t.life.stopped, span{from: time.Now()})
	t.life.signal(unix.SIGSTOP)
	return func() {
		t.life.stopped[len(t.life.stopped)-1].to = time.Now()
		t.life.signal(unix.SIGCONT)
		f.noticed(t)
	}
}

func (f *fleet) cutOff(t *term) func() {
	expect.NoError(f.t, ip("link set "+t.by.h.port()+" down"))
	return func() {
		expect.NoError(f.t, ip("link set "+t.by.h.port()+" up"))
		f.noticed(t)
	}
}

// cutOffFromMembers is the most dangerous failure: the daemon can still write to the store.
func (f *fleet) cutOffFromMembers(t *term) func() {
	for _, h := range f.etcds {
		if h != t.by.h {
			t.by.h.must("ip", "route", "add", "blackhole", h.address+"/32")
		}
	}
	return func() {
		for _, h := range f.etcds {
			if h != t.by.h {
				t.by.h.must("ip", "route", "del", "blackhole", h.address+"/32")
			}
		}
		f.noticed(t)
	}
}

func (f *fleet) killActiveAndLeader(t *term) func() {
	leader := f.etcdLeader()
	pid := leader.pid("etcd")
	expect.NoError(f.t, leader.call("Signal", SignalArgs{pid, unix.SIGSTOP}, nil))
	t.by.kill()
	return func() {
		expect.NoError(f.t, leader.call("Signal", SignalArgs{pid, unix.SIGCONT}, nil))
		t.by.run()
	}
}

// noticed waits until the daemon has logged the end of the term.
func (f *fleet) noticed(t *term) {
	f.t.Helper()
	wait.Until(f.t, t.by.h.name+" notices that its term is over", func(context.Context) error {
		return wait.That(t.life.logged("this instance is no longer active", t.from), "its log ends with:\n%s", tail(t.life.stderr()))
	})
}

// pid returns the process id of a container on the host.
func (h *host) pid(container string) int {
	h.t.Helper()
	runs := h.runs()
	i := slices.IndexFunc(runs, func(r Run) bool { return r.Container == container && r.Ended.IsZero() })
	if i < 0 {
		h.t.Fatalf("no %s runs on %s", container, h.name)
	}
	return runs[i].PID
}

// etcdLeader returns the host of etcd's leader.
func (f *fleet) etcdLeader() (leader *host) {
	f.t.Helper()
	wait.Until(f.t, "etcd has a leader", func(context.Context) error {
		var seen []error
		for _, h := range f.etcds {
			ctx, cancel := context.WithTimeout(f.t.Context(), requestLimit)
			s, err := f.client(h).Status(ctx, h.clientURL())
			cancel()
			if err == nil {
				err = wait.That(s.Leader == s.Header.MemberId, "it follows %x", s.Leader)
			}
			if err == nil {
				leader = h
				return nil
			}
			seen = append(seen, fmt.Errorf("%s: %w", h.name, err))
		}
		return errors.Join(seen...)
	})
	return leader
}

// raftTerm returns the highest raft term of the members that answer.
func (f *fleet) raftTerm() (highest uint64) {
	for _, h := range f.etcds {
		ctx, cancel := context.WithTimeout(f.t.Context(), requestLimit)
		if s, err := f.client(h).Status(ctx, h.clientURL()); err == nil {
			highest = max(highest, s.RaftTerm)
		}
		cancel()
	}
	return highest
}

// moments are the moments for a failure of the active daemon: right after the store has carried out a request
// for such an object.
var moments = []string{"", "db.zst", "manifest.json", fleetCluster + "/jobs/snapshot/"}

// until waits for the next request for such an object.
func (f *fleet) until(moment string) {
	if moment == "" {
		return
	}
	before, deadline := f.count(moment), time.Now().Add(3*slotPeriod)
	for size := int64(0); time.Now().Before(deadline); time.Sleep(time.Millisecond / 5) {
		log, err := os.Stat(f.store.h.log("requests"))
		expect.NoError(f.t, err)
		if log.Size() == size {
			continue // reading the whole log would take too long
		}
		if size = log.Size(); f.count(moment) != before {
			return
		}
	}
}

// count returns the number of objects that were put.
func (f *fleet) count(part string) (n int) {
	for _, r := range f.store.requests() {
		if r.isPut() && strings.Contains(r.key, part) {
			n++
		}
	}
	return n
}

// round lets the active daemon fail, waits until the next one takes backups, and ends the failure.
func (f *fleet) round(t *testing.T, what failure, moment string) {
	t.Helper()
	f.whole()
	old, raft := f.active(), f.raftTerm()
	f.until(moment)

	began := time.Now()
	undo := what.do(f, old)
	f.active(old.by)
	next := f.firstTerm(began, old.by)

	if ended := f.same(old).to; !ended.IsZero() && ended.Before(began) { // it had just handed over to the preferred daemon
		undo()
		f.round(t, what, moment)
		return
	}
	if next == nil {
		t.Fatalf("%s was not the only active daemon when %s", old.by.h.name, what.what)
	}

	took, bound := next.from.Sub(began), quick.lease+quick.retry
	changed := f.raftTerm() != raft
	if changed { // a new leader of etcd extends all leases
		bound = 2*quick.lease + quick.retry
	}
	line := fmt.Sprintf("%s: %s, behind %q: %s is active after %v of at most %v (a new leader of etcd: %t)",
		old.by.h.name, what.what, moment, next.by.h.name, took.Round(10*time.Millisecond), bound, changed)
	if took > bound+slack {
		t.Error(line)
	} else {
		t.Log(line)
	}

	undo()
}

// whole waits until etcd and all daemons are healthy again.
func (f *fleet) whole() {
	f.t.Helper()
	f.allFollow()
	for _, d := range f.daemons {
		if d.life().command.ended() {
			f.t.Fatal(d.life().wait())
		}
	}
	f.allAttend(0)
}

// allFollow waits until every member of etcd has a leader.
func (f *fleet) allFollow() {
	f.t.Helper()
	wait.Until(f.t, "all members of etcd follow a leader", func(context.Context) error {
		for _, h := range f.etcds {
			ctx, cancel := context.WithTimeout(f.t.Context(), requestLimit)
			_, err := f.client(h).Get(ctx, "there")
			cancel()
			if err != nil {
				return fmt.Errorf("%s: %w", h.name, err)
			}
		}
		return nil
	})
}

// firstTerm returns the first term of another daemon after a moment.
func (f *fleet) firstTerm(after time.Time, not *daemon) *term {
	var first *term
	for _, d := range f.daemons {
		for _, t := range d.terms() {
			earliest := first == nil || t.from.Before(first.from)
			if d != not && !t.from.Before(after.Truncate(time.Millisecond)) && earliest {
				first = t
			}
		}
	}
	return first
}

// same returns a term with what the log has of it now.
func (f *fleet) same(t *term) *term {
	all := t.by.terms()
	return all[slices.IndexFunc(all, func(s *term) bool { return s.life == t.life && s.from.Equal(t.from) })]
}
