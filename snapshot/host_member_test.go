package snapshot_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// hostMember is a member whose data directory is on this host. It streams from a read transaction of its db,
// as etcd does.
type hostMember struct {
	*fakeMember
	*etcd
	dir string // its data directory

	beforeSave func(*saving) // called when the member is chosen; may be nil

	logging sync.Mutex // a request that has timed out may still be writing the WAL

	mu   sync.Mutex // held by writers
	sent []byte     // the last complete snapshot
}

const largeValues = 4 // of 1 MiB

// newHostMember starts member 1. It reports a db size of 16 MiB, as a copy requires. A real size of a quarter
// is enough to keep it from sending everything at once.
func newHostMember(t testing.TB) *hostMember { return newHostMemberOf(t, newKubernetes(t)) }

// newHostMemberOf is like newHostMember, and adds the large values to e.
func newHostMemberOf(t testing.TB, e *etcd) *hostMember {
	for i := range largeValues {
		e.Put(fmt.Sprintf("/registry/configmaps/default/large-%d", i), strings.Repeat("k8s", 1<<20/3))
	}
	e.Backend.ForceCommit()
	h := &hostMember{fakeMember: newSource(t, e), etcd: e, dir: filepath.Dir(filepath.Dir(filepath.Dir(e.Path)))}
	h.status.DbSize = 16 << 20
	h.snapshot, h.logged = h.stream, h.log
	writeWAL(h.dir, h.id(), clusterID)
	return h
}

// writeWAL makes dir the data directory of a member.
func writeWAL(dir string, member, cluster uint64) {
	syscall.ForkLock.RLock() // a child of another test would keep the lock of the WAL until its exec
	defer syscall.ForkLock.RUnlock()
	must.Do(os.MkdirAll(filepath.Join(dir, "member"), 0o700))
	ids := must.Get(proto.Marshal(&pb.Metadata{NodeID: &member, ClusterID: &cluster}))
	must.Do(must.Get(wal.Create(zap.NewNop(), filepath.Join(dir, "member", "wal"), ids)).Close())
}

// log writes a request to the WAL.
func (h *hostMember) log(r *pb.AlarmRequest) {
	h.logging.Lock()
	defer h.logging.Unlock()
	syscall.ForkLock.RLock() // as in writeWAL
	defer syscall.ForkLock.RUnlock()
	log := must.Get(wal.Open(zap.NewNop(), filepath.Join(h.dir, "member", "wal"), new(walpb.Snapshot)))
	defer log.Close()
	_, _, entries, err := log.ReadAll()
	must.Do(err)
	index, term := uint64(len(entries)+1), uint64(1)
	request := must.Get(proto.Marshal(&pb.InternalRaftRequest{Alarm: r}))
	must.Do(log.Save(&raftpb.HardState{Term: &term, Commit: &index}, []*raftpb.Entry{{Term: &term, Index: &index, Data: request}}))
}

// stream sends a snapshot from one transaction. Before that, it keeps a copy from another transaction with
// the same content.
func (h *hostMember) stream(to snapshotStream) error {
	h.mu.Lock()
	twin, snap := h.Backend.Snapshot(), h.Backend.Snapshot()
	h.mu.Unlock()
	defer snap.Close()
	var copied bytes.Buffer
	copied.Grow(int(twin.Size())) // quickly, because the save waits
	must.Get(twin.WriteTo(&copied))
	must.Do(twin.Close())
	h.sent = dbtest.Seal(copied.Bytes())
	return sendLive(to, snap)
}

// once replaces the first stream of a member.
func once(first func(*hostMember, snapshotStream) error) func(*hostMember) {
	return func(h *hostMember) {
		h.snapshot = func(s snapshotStream) error {
			if h.snapshots.Load() == 1 {
				return first(h, s)
			}
			return h.stream(s)
		}
	}
}

// sendLive sends the pages with their content at the time of sending.
func sendLive(to snapshotStream, snap backend.Snapshot) error {
	w := &blobWriter{to: to, left: snap.Size(), hash: sha256.New()}
	if _, err := snap.WriteTo(w); err != nil {
		return err
	}
	return to.Send(&pb.SnapshotResponse{Blob: w.hash.Sum(nil)})
}

type blobWriter struct {
	to   snapshotStream
	left int64
	hash hash.Hash
}

func (w *blobWriter) Write(p []byte) (int, error) {
	w.hash.Write(p)
	w.left -= int64(len(p))
	return len(p), w.to.Send(&pb.SnapshotResponse{Blob: bytes.Clone(p), RemainingBytes: uint64(w.left)})
}

// save saves from the host to FILE, and returns what was logged.
func (h *hostMember) save(t testing.TB, from snapshot.From) (s *saving, log string, err error) {
	t.Helper()
	s = newSaving(t, h.fakeMember, "file")
	var logged syncBuffer
	s.options.Log = slog.New(slog.NewTextHandler(&logged, nil))
	s.options.LiveHash = snapshot.LiveOn
	cluster := connect(t, h.fakeMember)
	s.options.Member, err = cluster.ChooseOnHost(t.Context(), h.host(from), false)
	if err == nil {
		if h.beforeSave != nil {
			h.beforeSave(s)
		}
		_, err = s.save()
	}
	return s, logged.String(), err
}

func (h *hostMember) host(from snapshot.From) *snapshot.Host {
	return &snapshot.Host{From: from, DataDir: h.dir, Guard: []string{os.Args[0], guardCommand}}
}

// syncBuffer is a buffer for several goroutines.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// wantSameBuckets compares every entry of every bucket with bbolt.
func wantSameBuckets(t testing.TB, got, want []byte) {
	t.Helper()
	a, b := buckets(t, got), buckets(t, want)
	if len(a) < 5 || len(a) != len(b) {
		t.Errorf("%d buckets, want %d", len(a), len(b))
	}
	for name, entries := range b {
		if a[name] != entries {
			t.Errorf("bucket %s differs", name)
		}
	}
}

// buckets returns a hash of the entries of each bucket.
func buckets(t testing.TB, snapshot []byte) map[string]string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "db")
	must.Do(os.WriteFile(name, dbtest.Unseal(snapshot), 0o600))
	db := must.Get(bolt.Open(name, 0o600, &bolt.Options{ReadOnly: true}))
	defer db.Close()

	all := make(map[string]string)
	must.Do(db.View(func(tx *bolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bolt.Bucket) error {
			h := sha256.New()
			err := b.ForEach(func(k, v []byte) error {
				fmt.Fprintf(h, "%x=%x\n", k, sha256.Sum256(v))
				return nil
			})
			all[string(name)] = fmt.Sprintf("%x", h.Sum(nil))
			return err
		})
	}))
	return all
}
