package jobs

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
)

// Freed implements [election.Registry]. It waits until the election lock is free or has a new holder. If the members stop
// responding, Freed keeps trying for one lease duration before it returns an error. That is long enough for etcd to elect
// a new leader.
func (r *Registry) Freed(ctx context.Context) error {
	first, err := r.readLock(ctx)
	if err != nil || first == nil {
		return err
	}

	answered := r.Now()
	leaseChecked := r.Now()
	for {
		if err := timer.Sleep(ctx, r.RetryPeriod/2); err != nil {
			return err
		}

		lock, err := r.readLock(ctx)
		switch {
		case err != nil && r.Now().Sub(answered) < r.LeaseDuration:
			continue
		case err != nil || lock == nil || lock.CreateRevision != first.CreateRevision:
			return err
		}

		// Once per lease duration, check whether the lock's lease has expired although its key still exists. The lock
		// then counts as free.
		answered = r.Now()
		if answered.Sub(leaseChecked) >= r.LeaseDuration {
			leaseChecked = answered
			if r.isExpired(ctx, lock.Lease) {
				return nil
			}
		}
	}
}

// readLock returns the etcd key-value pair of the election lock, or nil if the lock is free.
func (r *Registry) readLock(ctx context.Context) (lock *mvccpb.KeyValue, err error) {
	err = r.do(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		found, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(r.prefix + "active")})
		if err == nil && len(found.Kvs) > 0 {
			lock = found.Kvs[0]
		}
		return err
	})
	return lock, err
}

// isExpired reports whether a lease has expired without being revoked, as under a CORRUPT alarm.
func (r *Registry) isExpired(ctx context.Context, lease int64) (expired bool) {
	err := r.do(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		expired, err = membership.LeaseOver(ctx, conn, lease)
		return err
	})
	return err == nil && expired
}

// do sends a request to the endpoints, one after the other, until one answers.
func (r *Registry) do(ctx context.Context, request func(context.Context, *grpc.ClientConn) error) error {
	r.findMembers(ctx)
	err := r.endpoints.Try(ctx, func(endpoint string) error { return r.send(ctx, endpoint, request) })
	r.isConnected.Store(err == nil)
	return err
}

func (r *Registry) send(ctx context.Context, endpoint string, request func(context.Context, *grpc.ClientConn) error) (err error) {
	defer fail.Recover(r.Log, &err)
	ctx, cancel := context.WithTimeout(ctx, min(registryRequest, r.RetryPeriod))
	defer cancel()

	conn, err := r.client.ConnWithin(ctx, endpoint)
	if err != nil {
		return err
	}
	if err := request(ctx, conn); err != nil {
		return r.config.Load().etcd.Diagnose(ctx, endpoint, err)
	}
	return nil
}
