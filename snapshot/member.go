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

	"github.com/etcdha/etcdha/internal/advice"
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
	advertised []string            // the same, from this member's own list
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

	skipped  []string // the endpoints that [Connect] has not waited for
	timedOut []string // the endpoints that have used up their timeout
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

// HasVoter reports whether any connected member is a voter.
func (c *Cluster) HasVoter() bool {
	return slices.ContainsFunc(c.Members, func(m *Member) bool { return !m.Status.IsLearner })
}

// EtcdConfig holds the connection options, which match etcdctl's flags. [Connect] requires Endpoints and a positive
// CommandTimeout, which limits each short request. CACert, Cert and Key name the TLS files. User and Password are the
// login credentials.
type EtcdConfig = etcdclient.Config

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

	m, err := c.chooseCurrent(ctx)
	if errors.Is(err, fail.ErrUnsafe) && len(c.skipped) > 0 {
		if err := c.connectSkipped(ctx); err != nil {
			return nil, err
		}
		return c.chooseCurrent(ctx)
	}
	return m, err
}

// chooseCurrent implements [Cluster.Choose] for the members that are connected.
func (c *Cluster) chooseCurrent(ctx context.Context) (*Member, error) {
	c.awaitLeader(ctx)
	candidates, err := c.withoutCorrupt(ctx, slices.Clone(c.Members))
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(candidates, func(a, b *Member) int { return rank(a) - rank(b) })

	if !c.HasVoter() {
		err := fail.Unsafef("no member to take a snapshot from: %s is a learner", c.Members[0])
		return nil, fail.WithHint(fail.As(etcdclient.ErrLearner, err), "a learner may be far behind, so use the client URL of a voter\n"+
			"if no voter is left, save the learner's data: %s", advice.EmergencySave(c.Members[0].Endpoint))
	}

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

		c.log.Warn("skipping a member", "member", m.String(), "reason", reason)
		refusals = append(refusals, m.String()+" "+reason)
	}

	return nil, fail.WithHint(fail.Unsafef("no member to take a snapshot from: %s", strings.Join(refusals, "; ")),
		"if quorum is lost, save the data of one surviving member: %s", advice.EmergencySave(advice.AnyURL))
}

const (
	// electionTime is how long to wait for a leader. It allows two of etcd's default election timeouts for an election,
	// and two more after a tied vote.
	electionTime = 4 * time.Second
	electionPoll = 100 * time.Millisecond
)

// awaitLeader polls the members until one of them reports a leader, for at most electionTime. This keeps an election
// from being mistaken for a loss of quorum.
//
// It polls only once if half of the endpoints have timed out. The others have had that time for an election.
func (c *Cluster) awaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, electionTime)
	defer cancel()

	for !c.HasLeader() && timer.Sleep(ctx, electionPoll) == nil {
		for _, m := range c.Members {
			if s, err := m.status(ctx); err == nil && s.Header.MemberId == m.ID {
				m.Status = s
			}
		}

		if len(c.timedOut) >= len(c.Members) {
			return
		}
	}
}

// rank returns a sort key that puts members on this host first, followers before the leader, and learners last.
func rank(m *Member) int {
	rank := 0
	if m.Status.IsLearner {
		rank += 4
	}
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
