package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// If the member on a host is replaced, the entry with the old member is lost, and the next one has the new
// member. Under an alarm, no new entry is possible, and the old one stays.
func TestRegistryMemberIsReplaced_long(t *testing.T) {
	t.Parallel() // it mostly waits
	w := newWorld(t, 3)
	w.config.Endpoints = w.config.Endpoints[:2]
	w.config.Local = w.cluster.Members[2].ClientURL
	r, other := w.registry("cp-3"), w.registry("cp-1")
	entry := acquire(w, r.Attend)
	w.listed(other, election.Instance{Name: "cp-3", Member: w.memberID(2)})

	w.replaceLast()
	wait.Until(w, "the entry is lost", func(context.Context) error { return errorIs(entry.Held(0), errMoved) })
	w.must(entry.Release(t.Context()))
	w.listed(other)
	entry = acquire(w, r.Attend)
	before := w.memberID(3)
	w.listed(other, election.Instance{Name: "cp-3", Member: before})

	w.alarm(pb.AlarmRequest_ACTIVATE)
	w.replaceLast()
	wait.Until(w, "the new member is known", func(context.Context) error {
		a, err := r.Attending(t.Context())
		if err != nil {
			return err
		}
		return wait.That(a.Alarmed && a.Self.Member == w.memberID(4), "alarmed: %t, this instance is %+v", a.Alarmed, a.Self)
	})
	w.must(entry.Held(0))
	w.listed(other, election.Instance{Name: "cp-3", Member: before})
	w.alarm(pb.AlarmRequest_DEACTIVATE)
	wait.Until(w, "the entry is lost after the alarm", func(context.Context) error { return errorIs(entry.Held(0), errMoved) })
	w.must(entry.Release(t.Context()))
}

// listed checks the attendance list.
func (w *world) listed(r *Registry, want ...election.Instance) {
	w.Helper()
	if diff := cmp.Diff(want, w.attendance(r).Instances, cmpopts.EquateEmpty()); diff != "" {
		w.Errorf("the attendance list (-want +got):\n%s", diff)
	}
}

// replaceLast removes the last member, and adds another one at its address.
func (w *world) replaceLast() {
	w.Helper()
	last := len(w.cluster.Members) - 1
	old := w.cluster.Members[last]
	var gone []string
	for _, m := range w.cluster.Members[2:] {
		gone = append(gone, m.Name+"="+m.PeerURL)
	}

	id := w.memberID(last)
	// etcd requires that all members have been connected for some seconds.
	w.retried("a member can be removed", func(ctx context.Context) error {
		return second(w.client.MemberRemove(ctx, id))
	})
	w.cluster.KillMember(old)

	m, err := w.cluster.NewMember(fmt.Sprintf("m%d", last+2))
	w.must(err)
	m.ClientURL = old.ClientURL
	w.retried("a member can be added", func(ctx context.Context) error {
		return second(w.client.MemberAdd(ctx, []string{m.PeerURL}))
	})
	there := slices.DeleteFunc(strings.Split(w.cluster.InitialCluster(), ","), func(part string) bool { return slices.Contains(gone, part) })
	w.must(w.cluster.Join(m, strings.Join(there, ",")))
	w.retried("it answers", func(ctx context.Context) error { return second(w.client.Status(ctx, m.ClientURL)) })
}

// retried repeats a request to etcd until it succeeds.
func (w *world) retried(what string, ask func(context.Context) error) {
	w.Helper()
	wait.Until(w, what, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, registryRequest)
		defer cancel()
		err := ask(ctx)
		if errors.Is(err, rpctypes.ErrMemberNotFound) || errors.Is(err, rpctypes.ErrPeerURLExist) {
			return nil // the change has taken effect, although the answer was lost
		}
		return err
	})
}
