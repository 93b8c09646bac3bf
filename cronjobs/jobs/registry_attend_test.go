package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdha/etcdha/cronjobs/election"
)

// If the member on a host is replaced, the entry with the old member is lost, and the next one has the new
// member. Under an alarm, no new entry is possible, and the old one stays.
func TestRegistryMemberIsReplaced_long(t *testing.T) {
	t.Parallel() // it mostly waits
	w := newWorld(t, 3)
	w.config.Endpoints = w.config.Endpoints[:2]
	w.config.Local = w.cluster.Members[2].ClientURL
	r, other := w.registry("cp-3"), w.registry("cp-1")
	entry := sure(w, r.Attend)
	w.listed(other, election.Instance{Name: "cp-3", Member: w.memberID(2)})

	w.replaceLast()
	w.until("the entry is lost", func() bool { return errors.Is(entry.Held(0), errMoved) })
	w.must(entry.Release(t.Context()))
	w.listed(other)
	entry = sure(w, r.Attend)
	before := w.memberID(3)
	w.listed(other, election.Instance{Name: "cp-3", Member: before})

	w.alarm(pb.AlarmRequest_ACTIVATE)
	w.replaceLast()
	w.until("the new member is known", func() bool {
		a, err := r.Attending(t.Context())
		return err == nil && a.Alarmed && a.Self.Member == w.memberID(4)
	})
	w.must(entry.Held(0))
	w.listed(other, election.Instance{Name: "cp-3", Member: before})
	w.alarm(pb.AlarmRequest_DEACTIVATE)
	w.until("the entry is lost after the alarm", func() bool { return errors.Is(entry.Held(0), errMoved) })
	w.must(entry.Release(t.Context()))
}

// listed checks the attendance list.
func (w *world) listed(r *Registry, want ...election.Instance) {
	w.Helper()
	if a := sure(w, r.Attending); !slices.Equal(a.Instances, want) {
		w.Errorf("on the list: %+v, want %+v", a.Instances, want)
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
	w.retried("a member can be removed", func(ctx context.Context) error { // etcd requires that all members have been connected for some seconds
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
	w.until(what, func() bool {
		ctx, cancel := context.WithTimeout(w.Context(), registryRequest)
		defer cancel()
		err := ask(ctx)
		// The change may have taken effect although the answer was lost.
		return err == nil || errors.Is(err, rpctypes.ErrMemberNotFound) || errors.Is(err, rpctypes.ErrPeerURLExist)
	})
}
