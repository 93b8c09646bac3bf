package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// LockKey is the key of the membership lock in etcd. As for every lock, the value is JSON with the fields "who",
// "since", "clusterID", "owner" and "member". The "intent" field describes the temporary disruption that the holder
// plans.
const LockKey = "etcdha/membership"

const (
	// LockTTL is how long the membership lock outlives its holder.
	LockTTL = 10 * time.Second

	// LockWait is how long the lock of a crashed holder can last. It covers the rest of the lease, a second TTL in case
	// a new leader extends all leases, and a margin for the election and the revocation.
	LockWait = 2*LockTTL + 5*time.Second

	// lockRenewal is the default interval between lease renewals. It allows three attempts before the lease expires.
	lockRenewal = LockTTL / 4

	// lockRequest is the timeout of one lock request. It is short enough to leave time for trying another endpoint. A
	// request that renews the lease also times out after the renewal interval, if that interval is shorter.
	lockRequest = 2 * time.Second
)

// lockValue is the JSON value of a lock's key.
type lockValue struct {
	Who   string    `json:"who"`
	Since time.Time `json:"since"`

	// ClusterID is the cluster in which the lock was taken. In a cluster that was restored from a backup, the lock
	// of the original cluster is not valid.
	ClusterID uint64 `json:"clusterID"`

	Owner     string `json:"owner,omitempty"`
	Member    uint64 `json:"member,omitempty"`
	Host      string `json:"host,omitempty"`
	Keys      string `json:"keys,omitempty"`
	Rejection string `json:"rejection,omitempty"`
	Backup    string `json:"backup,omitempty"`
	Level     int    `json:"level,omitempty"`
	Failures  string `json:"failures,omitempty"`
	Unguarded uint64 `json:"unguarded,omitempty"`
	Intent    intent `json:"intent,omitzero"`
}

// updated returns the value with the fields that can change while the lock is held.
func (v lockValue) updated(o LockOptions) lockValue {
	v.Keys = o.Keys
	v.Rejection = o.Rejection
	v.Backup = o.Backup
	v.Level = o.Level
	v.Failures = o.Failures
	v.Unguarded = o.Unguarded
	return v
}

// LockOptions describe a lock and its holder.
type LockOptions struct {
	Key       string
	Endpoints []string
	Who       string // name of the holder, shown to other operators

	// Owner is a name shared by callers that never run at the same time, because a separate lock on their host serializes
	// them. If a caller finds that the etcd lock is held under its own Owner, the previous holder must have died. The
	// caller then takes the etcd lock over. An empty Owner never matches.
	Owner string

	// Member is the id of the member on the holder's host, or 0 if there is none. It is published in the lock's value.
	Member uint64

	// TTL is how long the lock outlives its holder, in whole seconds.
	TTL time.Duration

	// Renewal is the time between two renewals. Default: a quarter of LockTTL.
	Renewal time.Duration

	// Host is the holder's host name, or "". It is published in the lock's value.
	Host string

	// Keys is a digest of the public keys with which the lock's holder encrypts backups, or "". It is stored in the lock's
	// value.
	Keys string

	// Rejection is why the holder has rejected its newest configuration, or "". It is published in the lock's value.
	Rejection string

	// Backup is the ID of the newest backup on the holder's host, or "". Level is the severity of the worst problem of the
	// holder's backups, or 0 if there is none. Both are published in the lock's value.
	Backup string
	Level  int

	// Failures describes the holder's work that currently fails, or is "". It is published in the lock's value.
	Failures string

	// Unguarded is the id of the member on the holder's host if it would bootstrap a new cluster on an empty disk, or 0. It is
	// published in the lock's value.
	Unguarded uint64

	// Current returns the options as they are now. If it is not nil, the lock calls it after each renewal, and publishes
	// changes of Keys, Rejection, Backup, Level, Failures and Unguarded.
	Current func() LockOptions

	// PlannedUntil applies to the lock at [RunningKey]. Until this time, disruptions that the lock's holder causes are
	// reported as planned work and not as failures. The default is [DefaultWait] after the lock is taken.
	PlannedUntil time.Time
}

// etcdLock implements [Lock] as an etcd key with a lease. The key is created only if it does not exist, so there is
// only one holder until the lease ends. The lease is renewed through any member that answers, because the membership
// may change while the lock is held.
type etcdLock struct {
	client  *EtcdClient
	key     string
	ttl     time.Duration
	renewal time.Duration // interval between renewals
	timeout time.Duration // timeout of one request
	lease   int64
	value   lockValue
	current func() LockOptions // may be nil
	stop    context.CancelFunc
	renewer fail.Group

	announced intent
	renewals  *renewalStream // owned by the renewing goroutine; nil if no stream is open

	endpoints *etcdclient.Endpoints

	mu       sync.Mutex
	deadline time.Time // earliest time at which the lease can expire
}

// Lock implements [Locker].
func (c *EtcdClient) Lock(ctx context.Context, endpoints []string, who string) (Lock, error) {
	return c.LockAt(ctx, LockOptions{Key: LockKey, Endpoints: endpoints, Who: who, TTL: LockTTL})
}

// LockAt is [EtcdClient.Lock] with another key.
func (c *EtcdClient) LockAt(ctx context.Context, o LockOptions) (Lock, error) {
	l := &etcdLock{
		client:    c,
		key:       o.Key,
		ttl:       o.TTL,
		renewal:   cmp.Or(o.Renewal, lockRenewal),
		timeout:   lockRequest,
		endpoints: etcdclient.NewEndpoints(o.Endpoints),
		current:   o.Current,
		value:     lockValue{Who: o.Who, Since: c.now().UTC(), Owner: o.Owner, Member: o.Member, Host: o.Host}.updated(o),
	}
	l.value.Intent.Until = o.PlannedUntil

	// Read the key first, so that waiting for a lock causes no writes. During an alarm, the read also finds a holder
	// that took the lock before the alarm and is still active.
	if err := l.try(ctx, l.checkFree); err != nil {
		return nil, err
	}

	if err := l.try(ctx, l.grant); err != nil {
		return nil, err
	}
	if err := l.try(ctx, l.create); err != nil {
		// The key may have been created in spite of the error.
		_ = l.try(context.WithoutCancel(ctx), l.revokeLease)
		return nil, err
	}

	l.timeout = min(lockRequest, l.renewal)
	renewal, stop := context.WithCancel(ctx)
	l.stop = stop
	l.renewer.Go(func() { l.keepAlive(renewal) })

	return l, nil
}

// try sends a request to each endpoint in turn, until an endpoint answers.
func (l *etcdLock) try(ctx context.Context, request func(context.Context, *grpc.ClientConn) error) error {
	return l.endpoints.Try(ctx, func(endpoint string) error { return l.tryEndpoint(ctx, endpoint, request) })
}

func (l *etcdLock) tryEndpoint(ctx context.Context, endpoint string, request func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()

	conn, err := l.client.ConnWithin(ctx, endpoint)
	if err != nil {
		return err
	}

	err = request(ctx, conn)
	if _, ok := errors.AsType[etcdclient.FinalError](err); ok || err == nil {
		return err
	}
	if errors.Is(err, errOtherCluster) {
		return fmt.Errorf("%s: %w", endpoint, err)
	}

	err = l.client.explain(ctx, endpoint, err, lockRole)
	if errors.Is(err, ErrAlarmed) || errors.Is(err, errPermissionDenied) {
		return etcdclient.FinalError{Err: err}
	}
	return err
}

// lockRole is the hint for a user without permission for the lock's key.
var lockRole = advice.Hintf("the etcd user needs write access to the lock keys under etcdha/: %s. "+
	"Membership changes also need the root role", advice.Command("etcdctl role grant-permission ROLE readwrite etcdha/ --prefix"))

func (l *etcdLock) grant(ctx context.Context, conn *grpc.ClientConn) error {
	// Read the clock before the request, so that the local deadline is never later than the server's.
	begin := l.client.now()
	r, err := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(l.ttl / time.Second)})
	if err != nil {
		return err
	}

	if err := l.checkCluster(r.GetHeader()); err != nil {
		_ = revoke(ctx, conn, r.ID)
		return err
	}

	l.lease = r.ID
	l.extend(begin, r.TTL)
	return nil
}

// errOtherCluster means that a response came from another cluster, for example after a restore at the same endpoint.
var errOtherCluster = errors.New("the endpoint now belongs to a different cluster")

// checkCluster returns an error unless the response comes from the cluster in which the lock was first read.
func (l *etcdLock) checkCluster(h *pb.ResponseHeader) error {
	if h.GetClusterId() != l.value.ClusterID {
		return errOtherCluster
	}
	return nil
}

func (l *etcdLock) extend(from time.Time, seconds int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deadline = from.Add(time.Duration(seconds) * time.Second)
}

// create creates the lock's key if it does not exist. If the current holder cannot be alive, create revokes the
// holder's lease and tries again.
func (l *etcdLock) create(ctx context.Context, conn *grpc.ClientConn) error {
	holder, err := l.put(ctx, conn)
	if err == nil && holder != nil && l.canTakeOver(holder.Value) {
		if err := revoke(ctx, conn, holder.Lease); err != nil {
			return err
		}
		holder, err = l.put(ctx, conn)
	}

	if err == nil && holder != nil {
		return etcdclient.FinalError{Err: l.heldBy(holder.Value)}
	}
	return err
}

// put creates the lock's key and returns nil. If another holder has the key, put returns that key instead.
func (l *etcdLock) put(ctx context.Context, conn *grpc.ClientConn) (*mvccpb.KeyValue, error) {
	key := []byte(l.key)
	value, err := json.Marshal(l.value)
	if err != nil {
		return nil, fmt.Errorf("lock: %w", err)
	}

	r, err := pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 0}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: key, Value: value, Lease: l.lease}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{
			RequestRange: &pb.RangeRequest{Key: key}}}},
	})
	if err == nil {
		err = l.checkCluster(r.Header)
	}
	if err != nil || r.Succeeded {
		return nil, err
	}

	kvs := r.Responses[0].GetResponseRange().GetKvs()
	if len(kvs) == 0 {
		return nil, errors.New("cannot determine who holds the lock")
	}
	// A key with our own lease comes from an earlier attempt whose response was lost.
	if kvs[0].Lease == l.lease {
		return nil, nil
	}
	return kvs[0], nil
}

// canTakeOver reports whether the holder of an existing lock is certainly gone. That is true in two cases: the lock has
// the same [LockOptions.Owner] as l, or the lock's key came from another cluster through a restored backup.
func (l *etcdLock) canTakeOver(value []byte) bool {
	var v lockValue
	if json.Unmarshal(value, &v) != nil {
		return false
	}
	sameOwner := v.Owner != "" && v.Owner == l.value.Owner
	otherCluster := v.ClusterID != 0 && v.ClusterID != l.value.ClusterID
	return sameOwner || otherCluster
}

// checkFree returns an error if the lock is held or cannot be read. It also records the cluster id.
//
// A lock with an expired lease is considered free. Its key can still exist, because etcd revokes no leases during a
// CORRUPT alarm.
func (l *etcdLock) checkFree(ctx context.Context, conn *grpc.ClientConn) error {
	r, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(l.key)})
	if err != nil {
		return err
	}
	l.value.ClusterID = r.GetHeader().GetClusterId()

	if len(r.Kvs) == 0 || l.canTakeOver(r.Kvs[0].Value) {
		return nil
	}

	over, err := LeaseOver(ctx, conn, r.Kvs[0].Lease)
	if err != nil || over {
		return err
	}
	return etcdclient.FinalError{Err: l.heldBy(r.Kvs[0].Value)}
}

// LeaseOver reports whether a lease has expired, even if its keys still exist. The lease 0 means no lease, and never
// expires.
func LeaseOver(ctx context.Context, conn *grpc.ClientConn, lease int64) (bool, error) {
	if lease == 0 {
		return false, nil
	}

	r, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: lease})
	if err != nil {
		return false, err
	}
	// The TTL is truncated to whole seconds, so only a negative value proves that the lease has expired.
	return r.TTL < 0, nil
}

func (l *etcdLock) heldBy(value []byte) *LockedError {
	var v lockValue
	if json.Unmarshal(value, &v) != nil {
		v.Who = "an unknown operator"
	}
	return &LockedError{Key: l.key, Who: v.Who, Since: v.Since}
}

// revokeLease revokes the lease, which deletes the key.
func (l *etcdLock) revokeLease(ctx context.Context, conn *grpc.ClientConn) error {
	return revoke(ctx, conn, l.lease)
}

func revoke(ctx context.Context, conn *grpc.ClientConn, lease int64) error {
	_, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
		return nil // the lease has already expired
	}
	return err
}
