package restore_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"strings"
	"testing"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
)

// newSnapshot returns a snapshot with a compaction, a transaction, a delete, a lease, an alarm, and removed
// members. Its revision is 7. Impossible errors panic.
func newSnapshot(t testing.TB) []byte { return newSnapshotOf(t, "last") }

// newSnapshotOf is newSnapshot with another last value.
func newSnapshotOf(t testing.TB, last string) []byte {
	m := dbtest.New(t)
	must.Get(m.Lessor.Grant(0x17, 3600))
	m.KV.Put([]byte("/registry/pods/a"), []byte("one"), 0x17)
	m.KV.Put([]byte("/registry/pods/a"), []byte("two"), 0x17)
	m.Put("/registry/pods/b", "gone")
	m.Delete("/registry/pods/b")
	m.Compact(3)
	txn := m.KV.Write(traceutil.TODO())
	txn.Put([]byte("/registry/pods/c"), []byte("first"), lease.NoLease)
	txn.Put([]byte("/registry/pods/d"), []byte("second"), lease.NoLease)
	txn.End()
	m.Put("/registry/pods/e", last)
	m.Apply(4, 1000)

	alarms := schema.NewAlarmBackend(zap.NewNop(), m.Backend)
	alarms.CreateAlarmBucket()
	alarms.MustPutAlarm(&pb.AlarmMember{MemberID: 11, Alarm: pb.AlarmType_NOSPACE})
	members := schema.NewMembershipBackend(zap.NewNop(), m.Backend)
	for _, id := range []types.ID{11, 12} {
		members.MustSaveMemberToBackend(&membership.Member{
			ID: id, RaftAttributes: membership.RaftAttributes{PeerURLs: []string{"https://10.9.9.9:2380"}},
			Attributes: membership.Attributes{Name: "old"},
		})
	}
	members.MustDeleteMemberFromBackend(12)
	members.MustSaveClusterVersionToBackend(semver.New("3.6.0"))
	return m.Snapshot()
}

// flipped returns a copy of b with one changed byte.
func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 0x40
	return b
}

// input returns a snapshot in memory.
func input(snap []byte) restore.Input {
	return restore.Input{Size: int64(len(snap)), Write: func(_ context.Context, w io.Writer) error {
		_, err := io.Copy(w, bytes.NewReader(snap))
		return err
	}}
}

const (
	oneMember    = "m1=https://10.0.0.1:2380"
	threeMembers = "m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380,m3=https://10.0.0.3:2380"
)

// wrongPage returns a stream with a misplaced page and a right digest, as of a member whose disk has mixed up
// pages.
func wrongPage(stream []byte) []byte {
	db := dbtest.Unseal(stream)
	size := int(binary.LittleEndian.Uint32(db[16+8:]))
	root := int(binary.LittleEndian.Uint64(db[16+16:]))
	db[root*size]++
	return dbtest.Seal(db)
}

// oneMeta returns a stream with a damaged second meta page, which bbolt reads by the first one without an
// error.
func oneMeta(stream []byte) []byte {
	db := dbtest.Unseal(stream)
	db[int(binary.LittleEndian.Uint32(db[16+8:]))+16+56]++ // its checksum
	return dbtest.Seal(db)
}

// options returns the options for the member m1 of a new cluster.
func options(dataDir, cluster string) restore.Options {
	return restore.Options{
		Name: "m1", DataDir: dataDir, InitialCluster: cluster, Token: "fresh",
		PeerURLs: []string{strings.TrimPrefix(oneMember, "m1=")},
		NoSync:   true, KeepRevision: true,
	}
}

// raise sets the bump of a restore.
func raise(o *restore.Options, by uint64) {
	o.KeepRevision = false
	o.BumpRevision = by
	o.MarkCompacted = true
}

func mustRestore(t testing.TB, snap []byte, o restore.Options) *restore.Result {
	t.Helper()
	result, err := restore.Restore(t.Context(), input(snap), o)
	if err != nil {
		t.Fatal(err)
	}
	return result
}
