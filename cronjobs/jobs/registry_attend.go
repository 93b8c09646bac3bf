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
	"github.com/etcdha/etcdha/membership"
)

// Attend implements [election.Registry]. It registers this daemon in etcd as a candidate for the election. Candidates are
// ordered by the id of the etcd member on their host, so Attend first queries that id, if the host has a member. The
// returned registration becomes invalid if that member is replaced.
func (r *Registry) Attend(ctx context.Context) (election.Lock, error) {
	self, _, err := r.identify(ctx)
	if err != nil {
		return nil, err
	}

	r.readGuard(ctx)
	current := func() membership.LockOptions { return r.lockOptions(r.prefix+"instances/"+self.Name, self.Member) }
	o := current()
	o.Current = current

	lock, err := r.lock(ctx, o)
	if err != nil {
		return nil, err
	}

	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	e := &attendanceEntry{Lock: lock, stop: stop}
	e.following.Go(func() { r.follow(following, e, self.Member) })
	return e, nil
}

// identify asks the member on this host, if there is one, for its id, and whether there is an alarm.
func (r *Registry) identify(ctx context.Context) (self election.Instance, inAlarm bool, err error) {
	self.Name = r.Instance

	if local := r.config.Load().local; local != "" {
		err = r.send(ctx, local, func(ctx context.Context, conn *grpc.ClientConn) error {
			s, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
			if err != nil {
				return err
			}
			self.Member = s.GetHeader().GetMemberId()
			inAlarm = hasAlarm(s)
			return nil
		})
	}
	if err != nil {
		return self, false, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.self = &self
	return self, inAlarm, nil
}

// readGuard updates what this daemon publishes about the guard of this host's member.
func (r *Registry) readGuard(ctx context.Context) {
	r.unguarded.Store(readLocalGuard(ctx, r.Log, r.config.Load().cluster).unguarded())
}

// errMoved means that a daemon's registration in etcd names a member that is no longer on this host.
var errMoved = errors.New("the registered etcd member is no longer on this host")

// attendanceEntry is the election registration of a daemon. It names the etcd member on the daemon's host, if there is one.
type attendanceEntry struct {
	election.Lock
	moved     atomic.Bool
	stop      context.CancelFunc // stops the goroutine that runs [Registry.follow]
	following fail.Group
}

// Held implements [election.Lock].
func (e *attendanceEntry) Held(d time.Duration) error {
	if e.moved.Load() {
		return errMoved
	}
	return e.Lock.Held(d)
}

// Release implements [election.Lock].
func (e *attendanceEntry) Release(ctx context.Context) error {
	e.stop()
	e.following.Wait() // the goroutine uses the registry's connections
	return e.Lock.Release(ctx)
}

// follow sets e.moved when the etcd member on this host is replaced, which invalidates the registration e. It checks once
// per lease duration. While etcd has an alarm, follow leaves e valid, because etcd would refuse to write a new
// registration. follow also keeps the report of the guard up to date.
func (r *Registry) follow(ctx context.Context, e *attendanceEntry, member uint64) {
	for timer.Sleep(ctx, r.LeaseDuration) == nil {
		r.readGuard(ctx)
		if self, inAlarm, err := r.identify(ctx); err == nil && self.Member != member && !inAlarm {
			e.moved.Store(true)
			return
		}
	}
}
