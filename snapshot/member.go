package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Member is a connected etcd member.
type Member struct {
	Endpoint string
	ID       uint64
	Name     string
	Status   *pb.StatusResponse // the most recently read status

	client *clientv3.Client
	config etcdclient.Config
	onHost *dbOnHost // set by ChooseOnHost if the db file can be copied

	// file is the snapshot file that [Save] reads for a member that no longer runs; see [Gone].
	file string

	clientURLs map[string][]string // the client URLs of all members of the cluster, keyed by member id
}

// IDString returns the member's id as etcdctl prints it.
func (m *Member) IDString() string { return fmt.Sprintf("%x", m.ID) }

// String returns the member's name, or else its id, followed by its endpoint.
func (m *Member) String() string {
	if m.Name == "" {
		return fmt.Sprintf("%s (%s)", m.IDString(), m.Endpoint)
	}
	return fmt.Sprintf("%s (%s)", m.Name, m.Endpoint)
}

// IsLeader reports whether the member is the leader according to m.Status.
func (m *Member) IsLeader() bool { return m.Status.Leader == m.ID }

// OnHost reports whether [Save] copies the member's db file instead of requesting a stream.
func (m *Member) OnHost() bool { return m.onHost != nil }

// maintenance returns a maintenance client for this member's connection. The wrapper in clientv3 would choose its own endpoint.
func (m *Member) maintenance() pb.MaintenanceClient {
	return pb.NewMaintenanceClient(m.client.ActiveConnection())
}

func (m *Member) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, m.config.CommandTimeout)
}

func (m *Member) status(ctx context.Context) (*pb.StatusResponse, error) {
	ctx, cancel := m.withTimeout(ctx)
	defer cancel()

	s, err := m.maintenance().Status(ctx, &pb.StatusRequest{})
	if err == nil && s.GetHeader().GetMemberId() == 0 {
		return nil, fail.WithHint(fmt.Errorf("%s: the server does not report a member id", m.Endpoint),
			"specify an etcd member's client URL")
	}
	return s, m.config.Diagnose(ctx, m.Endpoint, err)
}

// Cluster holds the connections to the members of one cluster. Close it after use.
type Cluster struct {
	ID      uint64
	Members []*Member
	config  etcdclient.Config
	log     *slog.Logger
}

// Newest returns the member with the highest raft index. Use this member's status for [Catalog.SameLife]. With the status of a
// lagging member, the cluster would seem to belong to another lineage.
func (c *Cluster) Newest() *Member {
	return slices.MaxFunc(c.Members, func(a, b *Member) int { return cmp.Compare(a.Status.RaftIndex, b.Status.RaftIndex) })
}

// HasLeader reports whether any member's most recently read status names a leader.
func (c *Cluster) HasLeader() bool {
	return slices.ContainsFunc(c.Members, func(m *Member) bool { return m.Status.Leader != 0 })
}

// EtcdConfig holds the connection options, which match etcdctl's flags. [Connect] requires Endpoints and a positive
// CommandTimeout, which limits each short request. CACert, Cert and Key name the TLS files. User and Password are the
// login credentials.
type EtcdConfig = etcdclient.Config

// Connect asks every endpoint of config for its status, all at the same time. It is an
// error if none answers, or if they belong to different clusters. If only some do not
// answer, Connect logs them.
func Connect(ctx context.Context, config EtcdConfig, log *slog.Logger) (*Cluster, error) {
	if len(config.Endpoints) == 0 || config.CommandTimeout <= 0 {
		return nil, fail.Usagef("connect to etcd: the configuration needs an endpoint and a positive command timeout")
	}

	members := make([]*Member, len(config.Endpoints))
	errs := make([]error, len(config.Endpoints))
	var wg fail.Group
	for i, endpoint := range config.Endpoints {
		wg.Go(func() { members[i], errs[i] = connect(ctx, config, endpoint) })
	}
	wg.Wait()
	if err := ctx.Err(); err != nil { // gRPC does not return the context's own error
		return nil, err
	}

	c := &Cluster{config: config, log: log}
	for i, m := range members {
		if errs[i] != nil {
			continue
		}
		c.Members = append(c.Members, m)
	}

	if len(c.Members) == 0 {
		for i, endpoint := range config.Endpoints {
			wg.Go(func() { errs[i] = config.Silence(ctx, endpoint, errs[i]) })
		}
		wg.Wait()
		return nil, fmt.Errorf("connect to etcd: %w", errors.Join(errs...))
	}

	c.ID = c.Members[0].Status.Header.ClusterId
	for _, err := range errs {
		if err != nil {
			log.Warn("endpoint does not answer", "error", err)
		}
	}

	if err := c.checkOneCluster(); err != nil {
		c.Close()
		return nil, err
	}

	c.loadNames(ctx)
	return c, nil
}

func connect(ctx context.Context, config etcdclient.Config, endpoint string) (*Member, error) {
	client, err := config.Dial(endpoint)
	if err != nil {
		return nil, err
	}

	m := &Member{Endpoint: endpoint, client: client, config: config}
	ctx, cancel := m.withTimeout(ctx)
	defer cancel()
	if m.isRemoved(ctx) {
		err = fail.WithHint(fmt.Errorf("%s: this member was removed from the cluster", endpoint),
			"specify the client URLs of the cluster's current members")
	} else {
		m.Status, err = m.status(ctx)
	}
	if err != nil {
		_ = client.Close()
		return nil, err
	}

	m.ID = m.Status.Header.MemberId
	return m, nil
}

// reconnect replaces the connection. If the member has restarted, the first request on the old connection can fail.
func (m *Member) reconnect(ctx context.Context) error {
	fresh, err := connect(ctx, m.config, m.Endpoint)
	if err != nil {
		return err
	}
	if fresh.ID != m.ID {
		_ = fresh.client.Close()
		return fmt.Errorf("%s: this endpoint now reaches member %s instead of member %s", m.Endpoint, fresh.IDString(), m.IDString())
	}

	_ = m.client.Close() // no request is in flight
	m.client = fresh.client
	return nil
}

// isRemoved reports whether the member is no longer in its own member list. Such a member still answers for
// a second, and panics if it is asked for its status.
func (m *Member) isRemoved(ctx context.Context) bool {
	resp, err := pb.NewClusterClient(m.client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	id := resp.GetHeader().GetMemberId() // a proxy reports member id 0
	return err == nil && id != 0 && !slices.ContainsFunc(resp.Members, func(listed *pb.Member) bool { return listed.ID == id })
}

func (c *Cluster) checkOneCluster() error {
	first := c.Members[0]
	for _, m := range c.Members[1:] {
		if id := m.Status.Header.ClusterId; id != c.ID {
			return fail.WithHint(fail.Usagef("the endpoints belong to different clusters: %s is in cluster %x, but %s is in cluster %x",
				first.Endpoint, c.ID, m.Endpoint, id), "specify endpoints from a single cluster")
		}
	}
	return nil
}

// listMembers returns the member list from the first member that responds, or nil. It does not need quorum.
func (c *Cluster) listMembers(ctx context.Context) []*pb.Member {
	for _, m := range c.Members {
		ctx, cancel := m.withTimeout(ctx)
		resp, err := m.client.MemberList(ctx, clientv3.WithSerializable())
		cancel()
		if err == nil {
			return resp.Members
		}
	}
	return nil
}

// loadNames sets the members' names and client URLs. It ignores errors, because a backup must succeed without this information.
func (c *Cluster) loadNames(ctx context.Context) {
	urls := make(map[string][]string)
	for _, listed := range c.listMembers(ctx) {
		if len(listed.ClientURLs) > 0 {
			urls[fmt.Sprintf("%x", listed.ID)] = listed.ClientURLs
		}

		for _, m := range c.Members {
			m.clientURLs = urls
			if m.ID == listed.ID {
				m.Name = listed.Name
			}
		}
	}
}

// Discover connects to the members that are not among the endpoints, using the client URLs in the member list. It
// returns the names of the members that do not respond.
func (c *Cluster) Discover(ctx context.Context) (unreachable []string) {
	for _, listed := range c.listMembers(ctx) {
		known := slices.ContainsFunc(c.Members, func(m *Member) bool { return m.ID == listed.ID })
		if known {
			continue
		}

		for _, url := range listed.ClientURLs {
			m, err := connect(ctx, c.config, url)
			if err == nil && m.ID == listed.ID && m.Status.Header.ClusterId == c.ID {
				m.Name = listed.Name
				m.clientURLs = c.Members[0].clientURLs
				c.Members = append(c.Members, m)
				known = true
				break
			}
			if err == nil { // the URL reached a different member, through a tunnel or a loopback address
				_ = m.client.Close()
			}
		}

		if !known {
			unreachable = append(unreachable, fmt.Sprintf("%s (%x)", listed.Name, listed.ID))
		}
	}

	return unreachable
}

// Shares reports whether the cluster has a member id in common with a snapshot's member list. Ids are derived from
// names, URLs and the cluster token, so a different cluster has different ids.
func (c *Cluster) Shares(ctx context.Context, members []dbfile.Member) bool {
	return slices.ContainsFunc(c.listMembers(ctx), func(listed *pb.Member) bool {
		return slices.ContainsFunc(members, func(m dbfile.Member) bool { return m.ID == listed.ID })
	})
}

// Member returns the connected member with the given id, or nil.
func (c *Cluster) Member(id uint64) *Member {
	for _, m := range c.Members {
		if m.ID == id {
			return m
		}
	}
	return nil
}

// Close closes the connections.
func (c *Cluster) Close() {
	for _, m := range c.Members {
		_ = m.client.Close() // no request is in flight
	}
}

// Choose returns the member to save from: a healthy, up-to-date voter, preferably a follower. If no endpoint is known
// to have all acknowledged writes, the error is [fail.ErrUnsafe]. If no member has a leader, Choose first waits a few
// seconds for an election.
//
// If emergency is true, Choose returns the only endpoint without any check, because a disaster may leave no better member.
func (c *Cluster) Choose(ctx context.Context, emergency bool) (*Member, error) {
	if emergency {
		if len(c.config.Endpoints) != 1 {
			return nil, fail.WithHint(fail.Usagef("--emergency takes exactly one endpoint: the surviving member to back up"),
				"specify only that member, for example --endpoints=%s", c.Members[0].Endpoint)
		}
		return c.Members[0], nil
	}

	c.awaitLeader(ctx)
	candidates, err := c.withoutCorrupt(ctx, slices.Clone(c.Members))
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(candidates, func(a, b *Member) int { return rank(a) - rank(b) })

	var committed uint64
	for _, m := range c.Members {
		if m.IsLeader() {
			if s, err := m.status(ctx); err == nil {
				committed = s.RaftIndex
			}
		}
	}

	var refusals []string
	for _, m := range candidates {
		reason := m.checkCurrent(ctx, committed)
		if reason == "" {
			return m, nil
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		c.log.Warn("member not used", "member", m.String(), "reason", reason)
		refusals = append(refusals, m.String()+" "+reason)
	}

	return nil, fail.WithHint(fail.Unsafef("no member to take a snapshot from: %s", strings.Join(refusals, "; ")),
		"if quorum is lost, save the data of one surviving member: etcdha snapshot save FILE --emergency --endpoints=URL")
}

const (
	// electionTime is how long to wait for a leader. It allows two of etcd's default election timeouts for an election,
	// and two more after a tied vote.
	electionTime = 4 * time.Second
	electionPoll = 100 * time.Millisecond
)

// awaitLeader polls the members until one of them reports a leader, for at most electionTime. This keeps an election
// from being mistaken for a loss of quorum.
func (c *Cluster) awaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, electionTime)
	defer cancel()

	for !c.HasLeader() && timer.Sleep(ctx, electionPoll) == nil {
		for _, m := range c.Members {
			if s, err := m.status(ctx); err == nil && s.Header.MemberId == m.ID {
				m.Status = s
			}
		}
	}
}

// rank returns a sort key that puts members on this host first, and followers before the leader.
func rank(m *Member) int {
	rank := 0
	if m.onHost == nil {
		rank += 2
	}
	if m.IsLeader() {
		rank++
	}
	return rank
}

// checkCurrent returns why the member cannot be the source of a backup, or "". It sends a linearizable read, which makes the
// member catch up with the leader. It then checks that the member has applied the raft log up to the given index, which is a
// commit index that the caller read earlier.
func (m *Member) checkCurrent(ctx context.Context, committed uint64) string {
	switch {
	case m.Status.IsLearner:
		return "is a learner"
	case m.Status.Leader == 0:
		return "has no leader"
	}

	readCtx, cancel := m.withTimeout(ctx)
	defer cancel()
	_, err := m.client.Get(readCtx, "\x00", clientv3.WithCountOnly())

	// A "permission denied" error counts as success, because etcd checks permissions only after the member has caught up
	// with the leader.
	if err != nil && !strings.Contains(err.Error(), "permission denied") {
		return "is cut off from its leader: " + etcdclient.Explain(m.Endpoint, err).Error()
	}

	s, err := m.status(ctx)
	if err != nil {
		return err.Error()
	}
	if s.RaftAppliedIndex < committed {
		return fmt.Sprintf("is behind: applied index %d, committed index %d", s.RaftAppliedIndex, committed)
	}

	m.Status = s
	return ""
}

// hashKV requests the member's HashKV. The member applies no writes during the computation.
func (m *Member) hashKV(ctx context.Context, revision int64, timeout time.Duration) (*pb.HashKVResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.maintenance().HashKV(ctx, &pb.HashKVRequest{Revision: revision})
}
