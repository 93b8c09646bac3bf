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

// minLeaseTTL is the minimum lease TTL, in seconds, of an etcd member with the default election timeout.
const minLeaseTTL = 2

// etcdLog is the logger for etcd's code. It discards all messages, and panics on a fatal error instead of exiting.
var etcdLog = zap.NewNop().WithOptions(zap.WithFatalHook(zapcore.WriteThenPanic))

// machine is the part of an etcd server that applies raft entries to the db. It is never the leader, so no lease expires.
type machine struct {
	be             backend.Backend
	kv             mvcc.WatchableKV
	lessor         lease.Lessor
	auth           auth.AuthStore
	alarms         *v3alarm.AlarmStore
	applier        apply.UberApplier
	noAlarmApplier apply.UberApplier // applies requests even while an alarm is active

	compaction         int64 // the highest revision that a logged compaction has requested
	refused, overQuota int   // see [Result.Refused] and [Result.OverQuota]
}

// openBackend opens a db with etcd's backend. The db must already have been checked.
func openBackend(db string) backend.Backend {
	cfg := backend.DefaultBackendConfig(etcdLog)
	cfg.Path = db
	cfg.Timeout = 10 * time.Second // time to wait for the file lock

	// Avoid periodic commits. They run in another goroutine, where a panic over an inconsistent db would crash the process.
	cfg.BatchInterval = time.Hour

	cfg.BatchLimit = 100     // maximum number of writes to keep in memory
	cfg.UnsafeNoFsync = true // the db is a temporary copy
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

		// Disable the quota. If the original cluster exceeded its quota, the raft log contains the NOSPACE alarm, and the
		// replay raises it from there.
		QuotaBackendBytesCfg: -1,
	}
	m.applier = apply.NewUberApplier(options)
	options.AlarmStore = new(v3alarm.AlarmStore)
	m.noAlarmApplier = apply.NewUberApplier(options)

	return m, nil
}

func (m *machine) close() error {
	if m.auth != nil {
		_ = m.auth.Close() // only stops the token provider
	}
	err := m.kv.Close()
	m.lessor.Stop()
	return errors.Join(err, m.be.Close())
}

// offline is a stub for the raft status. etcd needs it only for response headers, which a salvage ignores.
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
		result = m.noAlarmApplier.Apply(wrapped, membership.ApplyBoth)
		if result.Err == nil {
			m.overQuota++
		}
	}

	// Count the denied requests that an older etcd may have accepted. Before 3.5.36, etcd did not check permissions
	// during an alarm.
	alarmed := len(m.alarms.Get(etcdserverpb.AlarmType_NONE)) > 0
	denied := result != nil && errors.Is(result.Err, auth.ErrPermissionDenied)
	if denied && (alarmed || hadLaxAuth(request.Txn)) {
		m.refused++
	}
}

// putsOnlyNested reports whether all puts of a transaction are in nested transactions.
//
// Before 3.5.33, 3.6.14 and 3.7.1, etcd applied such a transaction even during a NOSPACE alarm. Newer versions refuse it.
// The raft log does not record the etcd version, so a salvage always applies it.
//
// That is tolerable even if a newer etcd refused the transaction. Newer versions rarely write such a transaction to the log
// during the alarm. When they do, the error that the client gets does not promise that nothing was written.
func putsOnlyNested(txn *etcdserverpb.TxnRequest) bool {
	return txn != nil && !slices.ContainsFunc(slices.Concat(txn.GetSuccess(), txn.GetFailure()), func(op *etcdserverpb.RequestOp) bool {
		return op.GetRequestPut() != nil
	})
}

// hadLaxAuth reports whether etcd before 3.5.30 and 3.6.11 skipped some permission checks for a transaction. This
// affected nested transactions, and puts that use a lease or return the previous value.
func hadLaxAuth(txn *etcdserverpb.TxnRequest) bool {
	return slices.ContainsFunc(slices.Concat(txn.GetSuccess(), txn.GetFailure()), func(op *etcdserverpb.RequestOp) bool {
		put := op.GetRequestPut()
		return op.GetRequestTxn() != nil || put.GetLease() != 0 || put.GetPrevKv()
	})
}

// changesData reports whether a request changes data that the salvaged snapshot keeps. The cluster version, member
// attributes and downgrades are excluded, because they concern only the old cluster. Compactions are excluded, because
// the restored member runs them when it starts.
func changesData(r *etcdserverpb.InternalRaftRequest) bool {
	switch {
	case r.Compaction != nil:
		return false
	case r.ClusterVersionSet != nil, r.ClusterMemberAttrSet != nil, r.DowngradeInfoSet != nil, r.DowngradeVersionTest != nil:
		return false
	case r.Range != nil, r.Authenticate != nil, r.AuthStatus != nil:
		return false
	case r.AuthUserGet != nil, r.AuthRoleGet != nil, r.AuthUserList != nil, r.AuthRoleList != nil:
		return false
	}
	return true
}

// finish sets the db's consistent index to the given position. It also schedules the given compaction if that compaction
// is new.
func finish(tx backend.BatchTx, last Position, compaction int64) {
	tx.LockOutsideApply()
	if scheduled, _ := mvcc.UnsafeReadScheduledCompact(tx); compaction > scheduled {
		mvcc.UnsafeSetScheduledCompact(tx, compaction)
	}
	tx.Unlock()

	cindex.UpdateConsistentIndexForce(tx, last.Index, last.Term)
}
