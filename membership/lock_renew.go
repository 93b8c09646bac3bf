package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/timer"
)

// keepAlive renews the lease until ctx ends or the lease is lost.
func (l *etcdLock) keepAlive(ctx context.Context) {
	defer l.endRenewals()
	for timer.Sleep(ctx, l.renewal) == nil {
		err := l.try(ctx, l.renew)
		if errors.Is(err, ErrLockLost) {
			return
		}

		// Look up the endpoints of new members, because all original members may eventually be removed. Skip the lookup
		// after a failed renewal, because the time left on the lease is needed for the next renewal.
		if err == nil {
			_ = l.try(ctx, l.learnEndpoints)
			l.publishChanges(ctx)
		}
	}
}

// publishChanges implements [LockOptions.Current]. If the write fails, as during an alarm, the next call repeats it.
func (l *etcdLock) publishChanges(ctx context.Context) {
	if l.current == nil {
		return
	}

	value := l.value.updated(l.current())
	if value != l.value && l.publish(ctx, value) == nil {
		l.value = value
	}
}

// publish replaces the value of the lock's key.
func (l *etcdLock) publish(ctx context.Context, value lockValue) error {
	data, _ := json.Marshal(value) // such a value was marshaled successfully when the lock was taken

	return l.try(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		// etcd refuses the put if the lease has ended.
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(l.key), Value: data, Lease: l.lease})
		return err
	})
}

// renewalStream is a keep-alive stream that is reused for many lease renewals. With password authentication, each new
// stream needs a login. A login causes a write, and is more expensive than the renewal itself.
type renewalStream struct {
	conn   *grpc.ClientConn
	stream pb.Lease_LeaseKeepAliveClient
	end    context.CancelFunc
}

// renew renews the lease once. It reuses the current stream if possible.
func (l *etcdLock) renew(ctx context.Context, conn *grpc.ClientConn) error {
	if l.renewals != nil && l.renewals.conn == conn {
		err := l.renewOn(ctx, l.renewals)
		if _, ok := errors.AsType[etcdclient.FinalError](err); err == nil || ok {
			return err
		}
	}

	// Open a new stream. The stream outlives ctx, which only limits the time to open it.
	l.endRenewals()
	streamCtx, end := context.WithCancel(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, end)
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(streamCtx)
	if !detach() || err != nil {
		end()
		return errors.Join(err, ctx.Err())
	}

	l.renewals = &renewalStream{conn: conn, stream: stream, end: end}
	return l.renewOn(ctx, l.renewals)
}

func (l *etcdLock) renewOn(ctx context.Context, on *renewalStream) error {
	defer context.AfterFunc(ctx, on.end)() // close the stream if no response arrives in time

	begin := l.client.now()
	if err := on.stream.Send(&pb.LeaseKeepAliveRequest{ID: l.lease}); err != nil {
		return err
	}
	r, err := on.stream.Recv()
	if err != nil {
		return err
	}

	// Also check the cluster id. A cluster that was restored from a backup may contain the same lease, but the lock is
	// valid only in the cluster in which it was taken.
	if r.TTL <= 0 || l.checkCluster(r.Header) != nil {
		l.extend(time.Time{}, 0)
		return etcdclient.FinalError{Err: ErrLockLost}
	}

	l.extend(begin, r.TTL)
	return nil
}

func (l *etcdLock) endRenewals() {
	if l.renewals != nil {
		l.renewals.end()
		l.renewals = nil
	}
}

func (l *etcdLock) learnEndpoints(ctx context.Context, conn *grpc.ClientConn) error {
	r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}

	for _, m := range r.Members {
		l.endpoints.Learn(m.ClientURLs)
	}
	return nil
}

// Held implements [Lock]. It checks both the monotonic clock and the wall clock, and uses the shorter remaining time.
// The monotonic clock alone is not enough, because it stops while a host is suspended.
func (l *etcdLock) Held(d time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := l.client.now()
	left := min(l.deadline.Sub(now), l.deadline.Round(0).Sub(now.Round(0)))
	if left <= d {
		return fmt.Errorf("%w: its lease expires in %s", ErrLockLost, max(left, 0).Round(time.Second/10))
	}
	return nil
}

// Release implements [Lock]. It revokes the lease, which deletes the key.
func (l *etcdLock) Release(ctx context.Context) error {
	l.stop()
	l.renewer.Wait()
	l.extend(time.Time{}, 0)

	if err := l.try(ctx, l.revokeLease); err != nil {
		return fmt.Errorf("cannot release the lock (it expires by itself within %s): %w", l.ttl, err)
	}
	return nil
}
