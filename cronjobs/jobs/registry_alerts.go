package jobs

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/storage"
)

// alertsKey returns the etcd key that holds the alerts. The key has the same prefix as the keys of the daemons' election.
// The election code ignores this key, because it considers only values that contain a cluster id.
func (r *Registry) alertsKey() []byte { return []byte(r.prefix + "alerts") }

// ReadAlerts returns the value written by [Registry.WriteAlerts], and its revision. Both are zero if etcd holds no alerts.
func (r *Registry) ReadAlerts(ctx context.Context) (value []byte, revision int64, err error) {
	err = r.do(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		found, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: r.alertsKey()})
		if err == nil && len(found.Kvs) > 0 {
			value = found.Kvs[0].Value
			revision = found.Kvs[0].ModRevision
		}
		return err
	})
	return value, revision, err
}

// WriteAlerts saves alerts in etcd when no store has accepted them. A nil value deletes the alerts. It returns
// [storage.ErrExist] if the saved alerts have changed since the given revision.
func (r *Registry) WriteAlerts(ctx context.Context, value []byte, revision int64) error {
	key := r.alertsKey()
	change := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}
	if value == nil {
		change.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key}}
	}
	unchanged := &pb.Compare{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}

	var done *pb.TxnResponse
	err := r.do(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		done, err = pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{change}})
		return err
	})
	if err == nil && !done.GetSucceeded() {
		return storage.ErrExist
	}
	return err
}
