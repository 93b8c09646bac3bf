package membership

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// EtcdClient is the [Client] of a real cluster. It may be used concurrently.
type EtcdClient struct {
	config etcdclient.Config
	now    func() time.Time

	mu        sync.Mutex
	conns     map[string]*clientv3.Client // by endpoint
	httpInfos map[string]httpInfo
	peers     map[string]bool // peer URLs that have accepted a connection
}

// EtcdConfig holds the connection options, which match etcdctl's flags. It is the same type as snapshot.EtcdConfig,
// which documents the fields.
type EtcdConfig = etcdclient.Config

// Connect returns a client, which the caller must close. The client opens a separate connection to each endpoint on
// first use, so that a request reaches exactly the intended member. The now function must return monotonic times, as
// time.Now does.
func Connect(config EtcdConfig, now func() time.Time) *EtcdClient {
	return &EtcdClient{
		config:    config,
		now:       now,
		conns:     make(map[string]*clientv3.Client),
		httpInfos: make(map[string]httpInfo),
		peers:     make(map[string]bool),
	}
}

// Close closes all connections.
func (c *EtcdClient) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, conn := range c.conns {
		_ = conn.Close() // requests in flight report their own errors
	}
	clear(c.conns)
}

// Conn returns the connection to an endpoint, for requests that are not part of [Client]. The caller must
// neither keep nor close it.
func (c *EtcdClient) Conn(endpoint string) (*grpc.ClientConn, error) {
	return c.conn(context.Background(), endpoint)
}

// ConnWithin is [EtcdClient.Conn] with a time limit: it returns an error when ctx ends. Connecting can take time, because
// it includes a login if a password is configured. If the connection succeeds after ctx has ended, it is kept for the next
// request.
func (c *EtcdClient) ConnWithin(ctx context.Context, endpoint string) (*grpc.ClientConn, error) {
	if conn := c.cached(endpoint); conn != nil {
		return conn, nil
	}

	conn, err := timer.Start(func() (*grpc.ClientConn, error) { return c.conn(context.WithoutCancel(ctx), endpoint) }).Wait(ctx, 0, nil)
	if errors.Is(err, timer.ErrAbandoned) {
		err = c.explain(ctx, endpoint, ctx.Err(), advice.Hint{})
	}
	return conn, err
}

// conn returns the connection to an endpoint. It replaces a failed connection, which would refuse requests
// for a while even after the member is back.
func (c *EtcdClient) conn(ctx context.Context, endpoint string) (*grpc.ClientConn, error) {
	if conn := c.cached(endpoint); conn != nil {
		return conn, nil
	}

	client, err := c.config.DialWithin(ctx, endpoint) // dialing may be slow, so c.mu is not held
	if errors.Is(err, etcdclient.ErrLearnerLogin) {
		client, err = c.dialLearner(endpoint, err)
	}
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if other := c.conns[endpoint]; other != nil { // another caller connected first
		_ = client.Close()
		return other.ActiveConnection(), nil
	}

	c.conns[endpoint] = client
	return client.ActiveConnection(), nil
}

// dialLearner connects to a learner, using an auth token obtained from another member. If no other member accepts the
// login, it returns the given error.
func (c *EtcdClient) dialLearner(endpoint string, refused error) (*clientv3.Client, error) {
	c.mu.Lock()
	// Start with the endpoints that have already answered.
	others := slices.Concat(slices.Collect(maps.Keys(c.conns)), c.config.Endpoints)
	c.mu.Unlock()

	for _, other := range others {
		token, err := c.config.Login(context.Background(), other) // Login has its own timeout
		if err != nil {
			continue
		}

		config := c.config
		config.User = ""
		config.Password = ""
		config.Token = token
		return config.Dial(endpoint)
	}

	return nil, refused
}

// dropToken closes the connection to an endpoint if the connection uses an auth token from another member. The next
// request logs in again.
func (c *EtcdClient) dropToken(endpoint string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if client := c.conns[endpoint]; client != nil && client.Token != "" {
		delete(c.conns, endpoint)
		_ = client.Close()
	}
}

// cached returns the existing connection to an endpoint, or nil. It discards a connection that has failed.
func (c *EtcdClient) cached(endpoint string) *grpc.ClientConn {
	c.mu.Lock()
	defer c.mu.Unlock()

	client := c.conns[endpoint]
	if client == nil {
		return nil
	}

	if conn := client.ActiveConnection(); conn.GetState() != connectivity.TransientFailure {
		return conn
	}

	delete(c.conns, endpoint)
	_ = client.Close()
	return nil
}

// Status implements [Reader].
func (c *EtcdClient) Status(ctx context.Context, endpoint string) (Status, error) {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return Status{}, err
	}

	begin := c.now()
	var server peer.Peer
	r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Peer(&server))
	if errors.Is(rpctypes.Error(err), rpctypes.ErrInvalidAuthToken) || err == nil && !r.IsLearner {
		// The connection may use an auth token obtained from another member, because a learner accepts no logins. Drop
		// that token if the member rejects it, as a learner does after a restart. Also drop it if the member is a voter,
		// which accepts logins itself.
		c.dropToken(endpoint)
	}
	if err != nil {
		return Status{}, c.explain(ctx, endpoint, err, advice.Hint{})
	}

	latency := c.now().Sub(begin)
	if r.GetHeader().GetMemberId() == 0 {
		return Status{}, errProxy(endpoint)
	}

	info := c.cachedHTTPInfo(ctx, endpoint, r, server.Addr)
	s := Status{
		ClusterID:   r.Header.ClusterId,
		MemberID:    quorum.ID(r.Header.MemberId),
		Version:     r.Version,
		DBSize:      r.DbSize,
		DBSizeInUse: r.DbSizeInUse,
		DBSizeQuota: cmp.Or(r.DbSizeQuota, info.quota),
		Leader:      quorum.ID(r.Leader),
		RaftTerm:    r.RaftTerm,
		RaftIndex:   r.RaftIndex,
		RaftApplied: r.RaftAppliedIndex,
		Revision:    r.Header.Revision,
		Learner:     r.IsLearner,
		Latency:     latency,
		ClockAhead:  info.clockAhead,
		Flags:       info.flags,
		CommandLine: info.commandLine,
	}

	if security, ok := server.AuthInfo.(credentials.TLSInfo); ok {
		// The certificate list is never empty, because a handshake without a server certificate fails.
		s.CertificateExpires = security.State.PeerCertificates[0].NotAfter
	}
	if d := r.GetDowngradeInfo(); d.GetEnabled() {
		s.DowngradeTo = d.TargetVersion
	}

	for _, text := range r.Errors {
		if alarm, ok := parseAlarm(text); ok {
			s.Alarms = append(s.Alarms, alarm)
		} else {
			s.Errors = append(s.Errors, text)
		}
	}

	return s, nil
}

// parseAlarm parses an alarm from the error list of a status response, such as "memberID:1234 alarm:NOSPACE". The text
// is a protobuf message in text format, so its spacing varies. The member id is omitted if it is 0, which means that
// etcd does not know which member is corrupt.
func parseAlarm(text string) (alarm Alarm, ok bool) {
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, ":")
		switch key {
		case "memberID":
			id, err := strconv.ParseUint(value, 10, 64)
			if err != nil {
				return Alarm{}, false
			}
			alarm.MemberID = quorum.ID(id)
		case "alarm":
			alarm.Type = AlarmType(value)
		default:
			return Alarm{}, false
		}
	}

	return alarm, alarm.Type != ""
}

// Members implements [Reader].
func (c *EtcdClient) Members(ctx context.Context, endpoint string, linearizable bool) (List, error) {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return List{}, err
	}

	// Before etcd 3.5, the member list is never linearizable, so prove quorum by reading a key. "Permission denied" is
	// also proof, because etcd needs quorum before it checks the permission.
	if linearizable && c.isOld(endpoint) {
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("health")})
		if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied) {
			return List{}, c.explain(ctx, endpoint, err, advice.Hint{})
		}
	}

	r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable})
	if err != nil {
		return List{}, c.explain(ctx, endpoint, err, advice.Hint{})
	}
	if r.GetHeader().GetMemberId() == 0 {
		return List{}, errProxy(endpoint)
	}

	list := List{ClusterID: r.Header.ClusterId, MemberID: quorum.ID(r.Header.MemberId)}
	for _, m := range r.Members {
		list.Members = append(list.Members, Listed{
			ID:         quorum.ID(m.ID),
			Name:       m.Name,
			PeerURLs:   m.PeerURLs,
			ClientURLs: m.ClientURLs,
			Learner:    m.IsLearner,
		})
	}

	return list, nil
}

// Hash implements [Reader]. If authentication is enabled, it needs the root role.
func (c *EtcdClient) Hash(ctx context.Context, endpoint string, revision int64) (Hash, error) {
	conn, err := c.conn(ctx, endpoint)
	if err != nil {
		return Hash{}, err
	}

	r, err := pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if err != nil {
		return Hash{}, c.explain(ctx, endpoint, err, advice.Prose("computing a hash requires etcd's root role"))
	}

	if revision == 0 {
		revision = cmp.Or(r.HashRevision, r.GetHeader().GetRevision()) // etcd 3.5 does not set HashRevision
	}
	return Hash{Hash: r.Hash, Revision: revision, CompactRevision: r.CompactRevision}, nil
}
