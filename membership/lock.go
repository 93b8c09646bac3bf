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

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// LockKey is the key of the membership lock in etcd. Its value is JSON with the fields
// "who", "since", "clusterID", "owner" and "member", as that of every lock. "intent" says what its holder causes for a while.
const LockKey = "etcdha/membership"

const (
	// LockTTL is how long the membership lock outlives its holder.
	LockTTL = 10 * time.Second
	// LockWait is how long the lock of a dead operator can last: the rest of its lease, another TTL
	// if a new leader has extended all leases, and a margin for the election and
	// the revocation.
	LockWait = 2*LockTTL + 5*time.Second

	// lockRenewal allows three attempts before the lease ends.
	lockRenewal = LockTTL / 4
	// lockRequest limits one request, so that there is time for another endpoint if one does not
	// answer. A renewal also takes no longer than the time between two.
	lockRequest = 2 * time.Second
)

// lockValue is the value of the key.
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
	Intent    intent `json:"intent,omitzero"`
}

// LockOptions describe a lock and its holder.
type LockOptions struct {
	Key       string
	Endpoints []string
	Who       string // name of the holder, for others
	// Owner is shared by callers that never act at the same time, because a lock on their host prevents it.
	// If the lock belongs to the same owner, its holder is dead, and the caller takes the lock over. "" is never
	// equal to another owner.
	Owner string
	// Member is the id of the member on the holder's host, for others; 0: none.
	Member uint64
	// TTL is how long the lock outlives its holder, in whole seconds.
	TTL time.Duration
	// Renewal is the time between two renewals. Default: a quarter of LockTTL.
	Renewal time.Duration
	// Host is the name of the holder's host, for others. It may be "".
	Host string
	// Keys is a digest of the public keys that the holder encrypts to, for others. It may be "".
	Keys string
	// PlannedUntil is when the work under [RunningKey] stops counting as planned. Default: after [DefaultWait].
	PlannedUntil time.Time
}

// etcdLock is a key with a lease. It is created only if it does not exist, so that only one holder is possible until
// the lease ends. The lease is renewed through any member that answers, because members may be added and removed
// meanwhile.
type etcdLock struct {
	client  *EtcdClient
	key     string
	ttl     time.Duration
	renewal time.Duration // between two
	limit   time.Duration // of one request
	lease   int64
	value   lockValue
	stop    context.CancelFunc
	keeping fail.Group

	announced intent
	renewals  *renewals // of the goroutine that keeps the lock; nil: none

	endpoints *etcdclient.Endpoints

	mu       sync.Mutex
	deadline time.Time // the lease lives at least until then
}

// Lock implements [Locker].
func (c *EtcdClient) Lock(ctx context.Context, endpoints []string, who string) (Lock, error) {
	return c.LockAt(ctx, LockOptions{Key: LockKey, Endpoints: endpoints, Who: who, TTL: LockTTL})
}

// LockAt is [EtcdClient.Lock] with another key.
func (c *EtcdClient) LockAt(ctx context.Context, o LockOptions) (Lock, error) {
	l := &etcdLock{
		client: c, key: o.Key, ttl: o.TTL, renewal: cmp.Or(o.Renewal, lockRenewal), limit: lockRequest, endpoints: etcdclient.NewEndpoints(o.Endpoints),
		value: lockValue{Who: o.Who, Since: c.now().UTC(), Owner: o.Owner, Member: o.Member, Host: o.Host, Keys: o.Keys},
	}
	l.value.Intent.Until = o.PlannedUntil

	// Read first: waiting for a lock must not cause writes, and a holder from before an alarm
	// is still active.
	if err := l.try(ctx, l.look); err != nil {
		return nil, err
	}
	if err := l.try(ctx, l.grant); err != nil {
		return nil, err
	}
	if err := l.try(ctx, l.create); err != nil {
		// The key may have been created in spite of the error.
		_ = l.try(context.WithoutCancel(ctx), l.end)
		return nil, err
	}
	l.limit = min(lockRequest, l.renewal)
	renewal, stop := context.WithCancel(ctx)
	l.stop = stop
	l.keeping.Go(func() { l.keep(renewal) })
	return l, nil
}

// try sends a request to one endpoint after the other, until one answers.
func (l *etcdLock) try(ctx context.Context, request func(context.Context, *grpc.ClientConn) error) error {
	return l.endpoints.Try(ctx, func(endpoint string) error { return l.once(ctx, endpoint, request) })
}

func (l *etcdLock) once(ctx context.Context, endpoint string, request func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, l.limit)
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
	if errors.Is(err, ErrAlarmed) || fail.Hint(err) == lockRole {
		return etcdclient.FinalError{Err: err}
	}
	return err
}

// lockRole is the hint for a user without permission for the lock's key.
const lockRole = `the etcd user needs write access to the lock keys under etcdha/: ` +
	`etcdctl role grant-permission ROLE readwrite etcdha/ --prefix. Membership changes also need the root role`

func (l *etcdLock) grant(ctx context.Context, conn *grpc.ClientConn) error {
	begin := l.client.now() // before the request, because the server counts from a later moment
	r, err := pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(l.ttl / time.Second)})
	if err != nil {
		return err
	}
	if err := l.same(r.GetHeader()); err != nil {
		_ = revoke(ctx, conn, r.ID)
		return err
	}
	l.lease = r.ID
	l.extend(begin, r.TTL)
	return nil
}

// errOtherCluster means that the answer came from another cluster, such as one that was restored
// at the same endpoint.
var errOtherCluster = errors.New("the endpoint now belongs to a different cluster")

// same returns an error unless the answer comes from the cluster in which the lock was read first.
func (l *etcdLock) same(h *pb.ResponseHeader) error {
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

// create creates the key if it does not exist. A key with our lease comes from an earlier attempt whose answer was lost.
// A key whose holder cannot be alive is removed with its lease, and then create tries again.
func (l *etcdLock) create(ctx context.Context, conn *grpc.ClientConn) error {
	holder, err := l.put(ctx, conn)
	if err == nil && holder != nil && l.takesOver(holder.Value) {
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

// put creates the key, or returns the existing one.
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
		err = l.same(r.Header)
	}
	if err != nil || r.Succeeded {
		return nil, err
	}
	kvs := r.Responses[0].GetResponseRange().GetKvs()
	if len(kvs) == 0 {
		return nil, errors.New("cannot determine who holds the lock")
	}
	if kvs[0].Lease == l.lease {
		return nil, nil
	}
	return kvs[0], nil
}

// takesOver reports whether the holder of a lock cannot be alive: the lock has our owner, or comes from the cluster
// that this one was restored from.
func (l *etcdLock) takesOver(value []byte) bool {
	var v lockValue
	if json.Unmarshal(value, &v) != nil {
		return false
	}
	return v.Owner != "" && v.Owner == l.value.Owner || v.ClusterID != 0 && v.ClusterID != l.value.ClusterID
}

// look returns an error if somebody has the lock, or if it cannot be read. Under a CORRUPT alarm, etcd does not revoke
// expired leases, so that the key stays although its lease is over. Such a lock counts as free.
func (l *etcdLock) look(ctx context.Context, conn *grpc.ClientConn) error {
	r, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(l.key)})
	if err != nil {
		return err
	}
	l.value.ClusterID = r.GetHeader().GetClusterId()
	if len(r.Kvs) == 0 || l.takesOver(r.Kvs[0].Value) {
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
	return r.TTL < 0, nil // TTL is in whole seconds, rounded towards zero: only a negative one is certain
}

func (l *etcdLock) heldBy(value []byte) *LockedError {
	var v lockValue
	if json.Unmarshal(value, &v) != nil {
		v.Who = "an unknown operator"
	}
	return &LockedError{Key: l.key, Who: v.Who, Since: v.Since}
}

// end revokes the lease, which deletes the key.
func (l *etcdLock) end(ctx context.Context, conn *grpc.ClientConn) error {
	return revoke(ctx, conn, l.lease)
}

func revoke(ctx context.Context, conn *grpc.ClientConn, lease int64) error {
	_, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease})
	if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
		return nil // it has expired
	}
	return err
}
