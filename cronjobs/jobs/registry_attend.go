package jobs

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
)

// Attend implements [election.Registry]. If there is a member on this host, its id has to be known first, since the
// other instances order the list by it. The entry is lost when the host has another member.
func (r *Registry) Attend(ctx context.Context) (election.Lock, error) {
	self, _, err := r.whoAmI(ctx)
	if err != nil {
		return nil, err
	}
	lock, err := r.lock(ctx, "instances/"+self.Name, self.Member)
	if err != nil || r.local == "" {
		return lock, err
	}
	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	e := &localEntry{Lock: lock, stop: stop}
	e.following.Go(func() { r.follow(following, e, self.Member) })
	return e, nil
}

// whoAmI asks the member on this host for its id, and whether there is an alarm.
func (r *Registry) whoAmI(ctx context.Context) (self election.Instance, inAlarm bool, err error) {
	self.Name = r.Instance
	if r.local == "" {
		return self, false, nil
	}
	err = r.once(ctx, r.local, func(ctx context.Context, conn *grpc.ClientConn) error {
		s, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		self.Member, inAlarm = s.GetHeader().GetMemberId(), alarmed(s)
		return nil
	})
	if err != nil {
		return self, false, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.self = &self
	return self, inAlarm, nil
}

// errMoved means that the entry names a member that is no longer on this host.
var errMoved = errors.New("the registered etcd member is no longer on this host")

// localEntry is the entry of an instance that has a member on its host.
type localEntry struct {
	election.Lock
	moved     atomic.Bool
	stop      context.CancelFunc // ends following
	following fail.Group
}

// Held implements [election.Lock].
func (e *localEntry) Held(d time.Duration) error {
	if e.moved.Load() {
		return errMoved
	}
	return e.Lock.Held(d)
}

// Release implements [election.Lock].
func (e *localEntry) Release(ctx context.Context) error {
	e.stop()
	e.following.Wait() // it uses the connections
	return e.Lock.Release(ctx)
}

// follow checks once in each lease duration whether the member on this host is still the one that the entry names.
// Under an alarm the entry stays, since no new one could be made.
func (r *Registry) follow(ctx context.Context, e *localEntry, member uint64) {
	for timer.Sleep(ctx, r.LeaseDuration) == nil {
		if self, inAlarm, err := r.whoAmI(ctx); err == nil && self.Member != member && !inAlarm {
			e.moved.Store(true)
			return
		}
	}
}
