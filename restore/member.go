package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/proto"
)

// firstTerm is the raft term of the entries that bootstrap a cluster.
const firstTerm = 1

// etcdLog is the logger for etcd's code. It discards all messages, and panics on a fatal error instead of exiting.
var etcdLog = zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))

// catchPanic calls write and converts a panic into an error. etcd's code panics when it cannot continue. The db and the
// disk space were checked before, so the only remaining cause is a disk error.
func catchPanic(write func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("write member: %v", r)
		}
	}()
	return write()
}

// writeMember stores the new cluster's membership in the db, and writes a raft log with one entry for each member. It
// opens the db only once and does not sync any file.
func (p *plan) writeMember(t *target, revision int64) error {
	return catchPanic(func() error {
		// Do not defer Close: after a panic, the backend's locks are still held.
		be := backend.New(backendConfig(t.dbPath()))
		if err := p.write(be, t, revision); err != nil {
			return errors.Join(err, be.Close())
		}
		return be.Close()
	})
}

func (p *plan) write(be backend.Backend, t *target, revision int64) error {
	if err := p.replaceMembers(be); err != nil {
		return err
	}
	if p.BumpRevision > 0 {
		bump(be, revision)
	}

	if err := p.writeLog(t); err != nil {
		return err
	}

	cindex.UpdateConsistentIndexForce(be.BatchTx(), uint64(len(p.cluster.MemberIDs())), firstTerm)

	// Commit here instead of leaving it to the backend's background goroutine. A commit can panic, and a panic in that
	// goroutine could not be recovered and would crash the process.
	be.ForceCommit()
	return nil
}

// backendConfig returns the configuration of etcd's backend for the db at path.
func backendConfig(path string) backend.BackendConfig {
	cfg := backend.DefaultBackendConfig(etcdLog)
	cfg.Path = path
	cfg.Timeout = 10 * time.Second // by default, etcd waits forever for the file lock
	cfg.BatchInterval = time.Hour  // in effect, disables periodic commits
	cfg.UnsafeNoFsync = true       // target.commit syncs every file
	return cfg
}

// replaceMembers removes the members of the old cluster and adds the new ones.
func (p *plan) replaceMembers(be backend.Backend) error {
	members := schema.NewMembershipBackend(etcdLog, be)
	if err := members.TrimMembershipFromBackend(); err != nil {
		return fmt.Errorf("forget old members: %w", err)
	}

	p.cluster.SetBackend(members)
	for _, m := range p.cluster.Members() {
		p.cluster.AddMember(m, membership.ApplyBoth)
	}
	return nil
}

// bump adds an empty record at the given revision, so that the next write gets a higher revision. It also marks all
// earlier revisions as compacted, which forces watchers to restart.
func bump(be backend.Backend, revision int64) {
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()

	tx.UnsafePut(schema.Key, mvcc.RevToBytes(mvcc.Revision{Main: revision}, mvcc.NewRevBytes()), []byte{})
	mvcc.UnsafeSetScheduledCompact(tx, revision)
}

// writeLog writes the WAL and the raft snapshot with which the member starts.
func (p *plan) writeLog(t *target) error {
	ids := p.cluster.MemberIDs()
	entries, voters, err := p.entries()
	if err != nil {
		return err
	}

	metadata, err := proto.Marshal(&etcdserverpb.Metadata{NodeID: new(uint64(p.member.ID)), ClusterID: new(uint64(p.cluster.ID()))})
	if err != nil {
		return err
	}

	// Block forks while the WAL is open. A child process would hold the WAL's file lock between fork and exec, and etcd
	// fails instead of waiting for that lock.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	w, err := wal.Create(etcdLog, t.walPath(), metadata)
	if err != nil {
		return fmt.Errorf("create WAL: %w", err)
	}
	defer w.Close()
	w.SetUnsafeNoFsync() // target.commit syncs the WAL

	commit := uint64(len(ids))
	state := &raftpb.HardState{Term: new(uint64(firstTerm)), Vote: new(uint64(ids[0])), Commit: new(commit)}
	if err := w.Save(state, entries); err != nil {
		return fmt.Errorf("write WAL: %w", err)
	}

	conf := &raftpb.ConfState{Voters: voters}
	err = snap.New(etcdLog, t.snapPath()).SaveSnap(&raftpb.Snapshot{
		Data:     etcdserver.GetMembershipInfoInV2Format(etcdLog, p.cluster),
		Metadata: &raftpb.SnapshotMetadata{Index: new(commit), Term: new(uint64(firstTerm)), ConfState: conf},
	})
	if err != nil {
		return fmt.Errorf("write raft snapshot: %w", err)
	}

	return w.SaveSnapshot(&walpb.Snapshot{Index: new(commit), Term: new(uint64(firstTerm)), ConfState: conf})
}

// entries returns the configuration changes that add the members.
func (p *plan) entries() (entries []*raftpb.Entry, voters []uint64, err error) {
	for i, id := range p.cluster.MemberIDs() {
		context, err := json.Marshal(p.cluster.Member(id))
		if err != nil {
			return nil, nil, err
		}

		change, err := proto.Marshal(&raftpb.ConfChange{
			Type:    raftpb.ConfChangeAddNode.Enum(),
			NodeId:  new(uint64(id)),
			Context: context,
		})
		if err != nil {
			return nil, nil, err
		}

		entries = append(entries, &raftpb.Entry{
			Type:  raftpb.EntryConfChange.Enum(),
			Term:  new(uint64(firstTerm)),
			Index: new(uint64(i + 1)),
			Data:  change,
		})
		voters = append(voters, uint64(id))
	}

	return entries, voters, nil
}
