package jobs

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Three hosts with a member each. The active instance is killed, frozen and stopped; then etcd loses its
// leader. Another instance takes over each time, and two are never active at the same time.
func TestRealElection_long(t *testing.T) {
	t.Parallel() // it mostly waits
	w := newWorld(t, 3)
	begin := time.Now()
	all := []*instance{w.instance("cp-1", 0), w.instance("cp-2", 1), w.instance("cp-3", 2)}
	living := slices.Clone(all)
	active := w.next(begin, living...)
	without := func(i *instance) []*instance {
		return slices.DeleteFunc(slices.Clone(living), func(other *instance) bool { return other == i })
	}
	again := func(i *instance) {
		n := w.instance(i.name, slices.IndexFunc(all[:3], func(other *instance) bool { return other.name == i.name }))
		all, living = append(all, n), append(without(i), n)
	}
	settled := func() { // no handover is pending
		preferred := election.Prefer(w.config.Name, []string{"cp-1", "cp-2", "cp-3"})
		at := slices.IndexFunc(living, func(i *instance) bool { return i.name == preferred })
		wait.Until(w, "the preferred one is active", func(context.Context) error {
			last := living[at].last().At
			return wait.That(time.Since(last) < testRetry, "the last act of %s was at %v", preferred, last)
		})
		active = living[at]
	}
	took := func(what string, since time.Time) {
		next := w.next(since, without(active)...)
		first := slices.IndexFunc(next.all(), func(a act) bool { return a.At.After(since) })
		t.Logf("%s: %s after %s", what, next.name, next.all()[first].At.Sub(since).Round(time.Millisecond))
	}

	settled()
	active.kill()
	took("killed", active.last().At)
	again(active)

	settled()
	active.signal(t, syscall.SIGSTOP)
	took("frozen", active.last().At)
	active.signal(t, syscall.SIGCONT)

	settled()
	active.end()
	took("ended", active.last().At)
	again(active)

	settled()
	for _, m := range w.cluster.Members {
		status, err := w.client.Status(t.Context(), m.ClientURL)
		w.must(err)
		if status.Leader == status.Header.MemberId {
			w.cluster.KillMember(m)
			w.must(w.cluster.StartMember(m))
		}
	}
	active.kill()
	took("killed with etcd's leader", active.last().At)

	for _, i := range living {
		if i != active {
			i.end()
		}
	}
	w.oneAtATime(all...)
}

func (w *world) memberID(member int) uint64 {
	w.Helper()
	status, err := w.client.Status(w.Context(), w.cluster.Members[member].ClientURL)
	w.must(err)
	return status.Header.MemberId
}

func (w *world) alarm(action pb.AlarmRequest_AlarmAction) {
	w.Helper()
	w.alarmOf(pb.AlarmType_NOSPACE, action)
}

func (w *world) alarmOf(alarm pb.AlarmType, action pb.AlarmRequest_AlarmAction) {
	w.Helper()
	_, err := pb.NewMaintenanceClient(w.client.ActiveConnection()).Alarm(w.Context(), &pb.AlarmRequest{
		Action: action, Alarm: alarm, MemberID: w.memberID(0),
	})
	w.must(err)
}
