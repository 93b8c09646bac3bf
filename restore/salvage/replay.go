package salvage

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3alarm"
	"go.etcd.io/etcd/server/v3/etcdserver/apply"
	"go.etcd.io/etcd/server/v3/etcdserver/cindex"
	servererrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/protobuf/proto"
)

// minLeaseTTL is that of a member with the default election timeout, in seconds.
const minLeaseTTL = 2

// etcdLog makes etcd's code panic where it would exit.
var etcdLog = zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))

// machine is the part of an etcd server that applies entries to its db. Nobody is the leader, so no lease expires.
type machine struct {
	be      backend.Backend
	kv      mvcc.WatchableKV
	lessor  lease.Lessor
	auth    auth.AuthStore
	alarms  *v3alarm.AlarmStore
	applier apply.UberApplier
	anyway  apply.UberApplier // ignores the alarms

	compaction         int64 // the newest revision that an entry has compacted
	refused, overQuota int   // see Result
}

// openBackend opens a db that was checked.
func openBackend(db string) backend.Backend {
	cfg := backend.DefaultBackendConfig(etcdLog)
	cfg.Path = db
	cfg.Timeout = 10 * time.Second // for the lock of the file
	cfg.BatchInterval = time.Hour  // of commits in another goroutine, where a panic because of a torn db would end the process
	cfg.BatchLimit = 100           // writes in memory
	cfg.UnsafeNoFsync = true       // it is a temporary copy
	return backend.New(cfg)
}

func openMachine(db string) (*machine, error) {
	m := &machine{be: openBackend(db)}
	cluster := membership.NewCluster(etcdLog)
	m.lessor = lease.NewLessor(etcdLog, m.be, cluster, lease.LessorConfig{MinLeaseTTL: minLeaseTTL})
	m.kv = mvcc.New(etcdLog, m.be, m.lessor, mvcc.StoreConfig{})
	tokens, err := auth.NewTokenProvider(etcdLog, "", nil, 0)
	if err != nil {
		return nil, errors.Join(err, m.close())
	}
	m.auth = auth.NewAuthStore(etcdLog, schema.NewAuthBackend(etcdLog, m.be), tokens, 0)
	m.alarms, err = v3alarm.NewAlarmStore(etcdLog, schema.NewAlarmBackend(etcdLog, m.be))
	if err != nil {
		return nil, errors.Join(err, m.close())
	}
	options := apply.ApplierOptions{
		Logger: etcdLog, KV: m.kv, AlarmStore: m.alarms, AuthStore: m.auth, Lessor: m.lessor, Cluster: cluster, RaftStatus: offline{},
		ConsistentIndex: cindex.NewConsistentIndex(m.be), TxnModeWriteWithSharedBuffer: true, Backend: m.be,
		QuotaBackendBytesCfg: -1, // what was over the quota is in the log as an alarm
	}
	m.applier = apply.NewUberApplier(options)
	options.AlarmStore = new(v3alarm.AlarmStore)
	m.anyway = apply.NewUberApplier(options)
	return m, nil
}

func (m *machine) close() error {
	if m.auth != nil {
		_ = m.auth.Close() // closes its tokens only
	}
	err := m.kv.Close()
	m.lessor.Stop()
	return errors.Join(err, m.be.Close())
}

// offline is the state of raft that the headers of responses have. Nobody reads them.
type offline struct{}

func (offline) MemberID() types.ID     { return 0 }
func (offline) Leader() types.ID       { return 0 }
func (offline) CommittedIndex() uint64 { return 0 }
func (offline) AppliedIndex() uint64   { return 0 }
func (offline) Term() uint64           { return 0 }

// apply applies the request of an entry. A request that the members refused is refused here, too.
func (m *machine) apply(request *etcdserverpb.InternalRaftRequest) {
	if revision := request.Compaction.GetRevision(); revision <= m.kv.Rev() {
		m.compaction = max(m.compaction, revision)
	}
	if proto.Size(request) == 0 || !changesData(request) {
		return
	}
	wrapped := &apply.InternalRaftRequestWrapper{InternalRaftRequest: request, SkipRangeExecution: true}
	result := m.applier.Apply(wrapped, membership.ApplyBoth)
	if result != nil && errors.Is(result.Err, servererrors.ErrNoSpace) && putsOnlyNested(request.Txn) {
		if result = m.anyway.Apply(wrapped, membership.ApplyBoth); result.Err == nil {
			m.overQuota++
		}
	}
	alarmed := len(m.alarms.Get(etcdserverpb.AlarmType_NONE)) > 0 // before 3.5.36, etcd then asked for no permission
	if result != nil && errors.Is(result.Err, auth.ErrPermissionDenied) && (alarmed || lessChecked(request.Txn)) {
		m.refused++
	}
}

// putsOnlyNested reports whether a transaction has puts only in nested transactions. Before 3.5.33, 3.6.14 and 3.7.1, etcd
// accepted it although a NOSPACE alarm was on. A log does not tell the version. Later ones rarely log such a transaction under the
// alarm, and a client that gets their error cannot know whether something was written.
func putsOnlyNested(txn *etcdserverpb.TxnRequest) bool {
	return txn != nil && !slices.ContainsFunc(slices.Concat(txn.GetSuccess(), txn.GetFailure()), func(op *etcdserverpb.RequestOp) bool {
		return op.GetRequestPut() != nil
	})
}

// lessChecked reports whether a transaction has requests for which etcd before 3.5.30 and 3.6.11 did not ask for every
// permission: nested transactions, and puts with a lease or the previous value.
func lessChecked(txn *etcdserverpb.TxnRequest) bool {
	return slices.ContainsFunc(slices.Concat(txn.GetSuccess(), txn.GetFailure()), func(op *etcdserverpb.RequestOp) bool {
		put := op.GetRequestPut()
		return op.GetRequestTxn() != nil || put.GetLease() != 0 || put.GetPrevKv()
	})
}

// changesData reports whether a request changes something that a snapshot keeps. The cluster version, the attributes of
// members and a downgrade belong to the old cluster. A compaction is left to the member that starts with the result.
func changesData(r *etcdserverpb.InternalRaftRequest) bool {
	return r.Compaction == nil && r.ClusterVersionSet == nil && r.ClusterMemberAttrSet == nil && r.DowngradeInfoSet == nil && r.DowngradeVersionTest == nil &&
		r.Range == nil && r.Authenticate == nil && r.AuthStatus == nil && r.AuthUserGet == nil && r.AuthRoleGet == nil && r.AuthUserList == nil && r.AuthRoleList == nil
}

// finish makes a db that of a member that has applied everything up to last.
func finish(tx backend.BatchTx, last Position, compaction int64) {
	tx.LockOutsideApply()
	if scheduled, _ := mvcc.UnsafeReadScheduledCompact(tx); compaction > scheduled {
		mvcc.UnsafeSetScheduledCompact(tx, compaction)
	}
	tx.Unlock()
	cindex.UpdateConsistentIndexForce(tx, last.Index, last.Term)
}
