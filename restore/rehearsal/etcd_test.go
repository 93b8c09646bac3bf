package rehearsal_test

import (
	"bytes"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore/rehearsal"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

var nop = zap.NewNop()

// The keys of a snapshot: more under one prefix than in a sample, and some deleted ones. Impossible errors
// panic.
const (
	podCount = 3000 // more than one request reads, and more than there are between two borders
	leaseID  = 0x17
)

// newSnapshot returns a snapshot with pods, a key with a lease, and deleted keys. compacted adds a compaction
// in the middle.
func newSnapshot(t testing.TB, compacted bool) []byte {
	m := dbtest.New(t)
	m.Apply(4, 1000)
	must.Get(m.Lessor.Grant(leaseID, 3600))
	m.KV.Put([]byte("/registry/leases/holder"), []byte("k8s\x00 alive"), leaseID)
	for range 2 {
		for i := range podCount {
			m.Put(fmt.Sprintf("/registry/pods/%04d", i), fmt.Sprintf("k8s\x00 pod %04d", i))
		}
	}
	m.Delete("/registry/pods/0003")
	if compacted {
		m.Compact(m.KV.Rev() - 2)
	}
	m.Delete("/registry/pods/0004")
	m.Put("/registry/pods/0004", "k8s\x00 again")
	m.Delete("/registry/pods/0005")
	return m.Snapshot()
}

// newDeserted returns a snapshot in which every key was deleted, compacted up to the last put or to the end.
func newDeserted(t testing.TB, toTheEnd bool) []byte {
	m := dbtest.New(t)
	m.Put("/registry/pods/a", "one")
	m.Put("/registry/pods/b", "two")
	m.KV.DeleteRange([]byte{0}, []byte{})
	compact := m.KV.Rev()
	if !toTheEnd {
		compact--
	}
	m.Compact(compact)
	m.Apply(4, 1000)
	return m.Snapshot()
}

func withLease(id, ttl int64) func(backend.Backend) {
	return func(be backend.Backend) {
		dbtest.Write(be, func(tx backend.UnsafeReadWriter) { schema.MustUnsafePutLease(tx, &leasepb.Lease{ID: id, TTL: ttl}) })
	}
}

// withBump adds what a restore with a bump leaves.
func withBump(be backend.Backend) {
	dbtest.Write(be, func(tx backend.UnsafeReadWriter) {
		tx.UnsafePut(schema.Key, mvcc.RevToBytes(mvcc.Revision{Main: bumped}, mvcc.NewRevBytes()), []byte{})
		mvcc.UnsafeSetScheduledCompact(tx, bumped)
	})
}

const bumped = 1_000_000

// withAlarm adds the alarm of a full member of the old cluster.
func withAlarm(be backend.Backend) {
	alarms := schema.NewAlarmBackend(nop, be)
	alarms.CreateAlarmBucket()
	alarms.MustPutAlarm(&pb.AlarmMember{MemberID: 11, Alarm: pb.AlarmType_NOSPACE})
}

// withAuth turns on authentication, with all permissions for root.
func withAuth(be backend.Backend) {
	auth := schema.NewAuthBackend(nop, be)
	auth.CreateAuthBuckets()
	tx := auth.BatchTx()
	tx.Lock()
	defer tx.Unlock()
	tx.UnsafePutRole(&authpb.Role{Name: []byte("root")})
	tx.UnsafePutUser(&authpb.User{Name: []byte("root"), Roles: []string{"root"}, Options: &authpb.UserAddOptions{NoPassword: true}})
	tx.UnsafeSaveAuthEnabled(true)
	tx.UnsafeSaveAuthRevision(2)
}

// verified returns a verified snapshot. The restored db, the read db and the report can be of three
// snapshots.
func verified(t testing.TB, restored, read, reported []byte) rehearsal.Snapshot {
	db := must.Get(dbfile.Open(bytes.NewReader(read), int64(len(read))))
	report := must.Get(must.Get(dbfile.Open(bytes.NewReader(reported), int64(len(reported)))).Inspect(t.Context()))
	return rehearsal.Snapshot{ReaderAt: bytes.NewReader(restored), Size: int64(len(restored)), DB: db, Report: report}
}
