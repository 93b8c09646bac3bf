//go:build linux

package controlplane

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// underAlarm checks that backups continue while an alarm forbids new locks: by the instance that has the
// lock, and after its end by the instance on the host of the member with the lowest id among those on the
// attendance list.
func (f *fleet) underAlarm(t *testing.T, w *watched) {
	t.Helper()
	f.whole()
	names := make([]string, 0, len(f.daemons))
	for _, d := range f.daemons {
		names = append(names, d.h.name)
	}
	var holder *term
	wait.Until(t, "the preferred daemon is active", func(context.Context) error {
		holder = f.active()
		return wait.That(holder.by.h.name == election.Prefer(fleetCluster, names), "%s is active", holder.by.h.name)
	})
	f.allAttend(quick.lease + quick.retry) // only then an entry counts
	f.alarm(pb.AlarmRequest_ACTIVATE)
	f.goesOn(t, holder, w)
	if f.same(holder).unlocked {
		t.Error("the holder has released its lock")
	}

	// Each active instance fails. When it is back, it cannot add itself to the list.
	for _, what := range []failure{
		{what: "it is suspended for longer than its lease", do: (*fleet).suspendActive},
		{what: "its host is cut off", do: (*fleet).cutOff},
		{what: "it is killed", do: func(_ *fleet, old *term) func() {
			old.by.kill()
			old.by.run() // it may be the next active one
			return func() {}
		}},
	} {
		holder = f.roundUnderAlarm(t, what, holder)
		f.goesOn(t, holder, w)
	}
	f.alarm(pb.AlarmRequest_DEACTIVATE)
	wait.Until(t, "an ordinary term comes back", func(context.Context) error {
		next := f.active()
		return wait.That(!next.unlocked, "%s is active without the lock", next.by.h.name)
	})
}

// roundUnderAlarm lets the active daemon fail, waits for the next one, which is on the host of the lowest
// member on the list, and ends the failure.
func (f *fleet) roundUnderAlarm(t *testing.T, what failure, old *term) *term {
	t.Helper()
	expected := f.byMember()
	raft, began := f.raftTerm(), time.Now()

	undo := what.do(f, old)
	var next *term
	wait.Until(t, "another term has begun, and takes backups", func(context.Context) error {
		found := slices.ContainsFunc(f.daemons, func(d *daemon) bool {
			next = d.now()
			return next != nil && next.from.After(began) && next.backups() > 0
		})
		return wait.That(found, "%s", f.describeTerms())
	})

	if there := f.attending(next.by.h, expected, 0); len(there) > 0 { // with an empty list, no instance knows of another
		expected = there
	}
	if next.by != expected[0] {
		t.Errorf("%s is active, although %s comes first", next.by.h.name, expected[0].h.name)
	}

	took, bound := next.from.Sub(began), quick.lease+quick.retry
	changed := f.raftTerm() != raft
	if changed { // as in an ordinary round
		bound = 2*quick.lease + quick.retry
	}
	t.Logf("under an alarm, %s: %s: %s is active after %v of at most %v (a new leader of etcd: %t), unlocked: %t", old.by.h.name, what.what,
		next.by.h.name, took.Round(10*time.Millisecond), bound, changed, next.unlocked)
	if took > bound+slack {
		t.Errorf("%s is active too late", next.by.h.name)
	}
	if !next.unlocked {
		t.Errorf("%s has a lock under the alarm", next.by.h.name)
	}

	undo()
	f.allFollow()
	return next
}

// allAttend waits until all daemons have been on the attendance list for that long.
func (f *fleet) allAttend(age time.Duration) {
	f.t.Helper()
	wait.Until(f.t, "all daemons attend", func(context.Context) error {
		n := len(f.attending(f.etcds[0], f.daemons, age))
		return wait.That(n == len(f.daemons), "%d of %d", n, len(f.daemons))
	})
}

// attending returns the daemons whose current processes have been on the attendance list for that long, as
// read from the member on a host.
func (f *fleet) attending(on *host, daemons []*daemon, age time.Duration) []*daemon {
	f.t.Helper()
	since := make(map[string]time.Time)
	wait.Until(f.t, "etcd has the list of daemons", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestLimit)
		defer cancel()
		found, err := f.client(on).Get(ctx, "etcdha/daemon/"+fleetCluster+"/instances/", clientv3.WithPrefix())
		if err != nil {
			return err
		}
		for _, kv := range found.Kvs {
			var entry struct {
				Who   string
				Since time.Time
			}
			expect.NoError(f.t, json.Unmarshal(kv.Value, &entry))
			since[entry.Who] = entry.Since
		}
		return nil
	})
	return slices.DeleteFunc(slices.Clone(daemons), func(d *daemon) bool {
		s := since[d.h.name]
		return s.Before(d.life().began) || time.Since(s) < age
	})
}

// goesOn waits until two more backups are recorded in a current term.
func (f *fleet) goesOn(t *testing.T, in *term, w *watched) {
	t.Helper()
	since := time.Now()
	wait.Until(t, in.by.h.name+" continues to take backups", func(context.Context) error {
		if !f.same(in).to.IsZero() {
			t.Fatalf("the term of %s ended", in.by.h.name)
		}
		n := 0
		for _, r := range w.of("snapshot") {
			if r.Instance == in.by.h.name && r.Started.After(since) && r.Passed {
				n++
			}
		}
		return wait.That(n >= 2, "%d backups", n)
	})
}

// byMember returns the daemons in the order of the ids of the members on their hosts.
func (f *fleet) byMember() []*daemon {
	f.t.Helper()
	ids := make(map[*daemon]uint64)
	for _, d := range f.daemons {
		wait.Until(f.t, d.h.name+" reports its id", func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, requestLimit)
			defer cancel()
			s, err := f.client(d.h).Status(ctx, d.h.clientURL())
			if err == nil {
				ids[d] = s.Header.MemberId
			}
			return err
		})
	}
	return slices.SortedFunc(slices.Values(f.daemons), func(a, b *daemon) int { return cmp.Compare(ids[a], ids[b]) })
}

// alarm activates or ends a NOSPACE alarm, as of a member whose db has reached its quota. It is always the
// same member, because the leader changes.
func (f *fleet) alarm(action pb.AlarmRequest_AlarmAction) {
	f.t.Helper()
	full := f.etcds[0]
	wait.Until(f.t, "the alarm is "+action.String()+"d", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestLimit)
		defer cancel()
		s, err := f.client(full).Status(ctx, full.clientURL())
		if err != nil {
			return err
		}
		_, err = pb.NewMaintenanceClient(f.client(full).ActiveConnection()).Alarm(ctx, &pb.AlarmRequest{
			Action: action, MemberID: s.Header.MemberId, Alarm: pb.AlarmType_NOSPACE})
		return err
	})
}
