package snapshot_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
)

// etcd is the storage of a member, and how it answers.
type etcd struct{ *dbtest.DB }

func newEtcd(t testing.TB) *etcd {
	path := filepath.Join(t.TempDir(), "member", "snap", "db")
	must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
	e := &etcd{dbtest.Open(path, mvcc.StoreConfig{})}
	e.Apply(raftTerm, raftIndex)
	t.Cleanup(e.Close)
	return e
}

// The last applied term and index of every db in these tests.
const (
	raftTerm  = 4
	raftIndex = 1000
)

// newKubernetes returns an etcd with some objects of Kubernetes: 4 live keys, a deleted one, compacted
// revisions, and revision 8.
func newKubernetes(t testing.TB) *etcd {
	e := newEtcd(t)
	e.Put("/registry/configmaps/default/one", "k8s\x00 one")
	e.Put("/registry/configmaps/default/one", "k8s\x00 one, changed")
	e.Put("/registry/crds/two", `{"kind":"Two"}`)
	e.Put("/registry/pods/default/gone", "k8s\x00 gone")
	e.Delete("/registry/pods/default/gone")
	e.Compact(4)
	e.Put("/registry/secrets/default/three", "k8s:enc:aescbc:v1:key1:cipher")
	e.Put("/registry/zzz", "four")
	return e
}

// list adds a member to the database.
func (e *etcd) list(id uint64, name string, learner bool) {
	m := &membership.Member{
		ID:             types.ID(id),
		RaftAttributes: membership.RaftAttributes{IsLearner: learner},
		Attributes:     membership.Attributes{Name: name},
	}
	schema.NewMembershipBackend(zap.NewNop(), e.Backend).MustSaveMemberToBackend(m)
}

// copied returns the db as in the data directory.
func (e *etcd) copied() []byte {
	e.Backend.ForceCommit()
	return must.Get(os.ReadFile(e.Path))
}

// hashKV answers as Maintenance.HashKV does.
func (e *etcd) hashKV(revision int64) (*pb.HashKVResponse, error) {
	h, current, err := e.KV.HashStorage().HashByRev(revision)
	switch {
	case errors.Is(err, mvcc.ErrCompacted):
		return nil, rpctypes.ErrGRPCCompacted
	case errors.Is(err, mvcc.ErrFutureRev):
		return nil, rpctypes.ErrGRPCFutureRev
	case err != nil:
		return nil, err
	}
	return &pb.HashKVResponse{
		Header: &pb.ResponseHeader{Revision: current}, Hash: h.Hash,
		CompactRevision: h.CompactRevision, HashRevision: h.Revision,
	}, nil
}

// flipped returns a copy of b with one changed byte.
func flipped(b []byte, at int) []byte {
	b = bytes.Clone(b)
	b[at] ^= 0x40
	return b
}
