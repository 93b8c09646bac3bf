package membership

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// heldLocks answers each transaction with these keys.
type heldLocks struct {
	pb.KVClient
	keys []*mvccpb.KeyValue
}

func (h heldLocks) Txn(context.Context, *pb.TxnRequest, ...grpc.CallOption) (*pb.TxnResponse, error) {
	found := &pb.ResponseOp_ResponseRange{ResponseRange: &pb.RangeResponse{Kvs: h.keys}}
	return &pb.TxnResponse{Responses: []*pb.ResponseOp{{Response: found}}}, nil
}

func TestOnlyAnAnnouncedDeadlineEndsPlannedWork(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	lock := func(key string, until time.Time) *mvccpb.KeyValue {
		value, err := json.Marshal(lockValue{Since: now.Add(-time.Hour), Intent: intent{Until: until}})
		expect.NoError(t, err)
		return &mvccpb.KeyValue{Key: []byte(key), Value: value, Lease: 1}
	}
	early, late := now.Add(-time.Second), now.Add(time.Second)

	for name, c := range map[string]struct {
		step, rollout time.Time
		isPlanned     bool
	}{
		"no step is announced":   {rollout: late, isPlanned: true},
		"both are in time":       {step: late, rollout: late, isPlanned: true},
		"the step is overdue":    {step: early, rollout: late},
		"the rollout is overdue": {step: late, rollout: early},
	} {
		locks := heldLocks{keys: []*mvccpb.KeyValue{lock(LockKey, c.step), lock(RunningKey, c.rollout)}}
		announced, isRollingOut := readIntent(t.Context(), locks, now)
		expect.Equal(t, name+": resizes", announced.Resizes, c.isPlanned)
		expect.Equal(t, name+": is rolling out", isRollingOut, c.isPlanned)
	}
}
