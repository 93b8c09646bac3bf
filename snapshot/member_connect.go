package snapshot

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
)

// A memberReply is the result of connecting to one endpoint.
type memberReply = etcdclient.Reply[*Member]

// Connect asks every endpoint of config for its status, all at the same time. It is an
// error if none answers, or if they belong to different clusters. If only some do not
// answer, Connect logs them.
//
// Once a leader has answered, Connect waits only a moment for the endpoints that are in its member list. [Cluster.Choose] waits
// for them if no other member will do.
func Connect(ctx context.Context, config EtcdConfig, log *slog.Logger) (*Cluster, error) {
	if len(config.Endpoints) == 0 || config.CommandTimeout <= 0 {
		return nil, fail.Usagef("connect to etcd: the configuration needs an endpoint and a positive command timeout")
	}

	c := &Cluster{config: config, log: log}
	replies := etcdclient.AskAll(ctx, config.Endpoints, c.connect, lacksOnlyFollowers)
	isConnected := func(r memberReply) bool { return r.Err == nil }
	if ctx.Err() == nil && !slices.ContainsFunc(replies, isConnected) {
		return nil, fmt.Errorf("connect to etcd: %w", explainFailures(ctx, config, replies))
	}

	if err := c.add(ctx, replies); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// lacksOnlyFollowers reports whether a leader has answered, and the missing replies are those of its own members. Such a member
// cannot have newer data than its leader.
//
// If most replies are missing, they are awaited. The leader may have lost its quorum, and a follower is the better source.
func lacksOnlyFollowers(replies []memberReply) bool {
	missing := slices.DeleteFunc(slices.Clone(replies), func(r memberReply) bool { return !r.IsMissing() })
	if len(missing) > len(replies)/2 {
		return false
	}

	return slices.ContainsFunc(replies, func(r memberReply) bool {
		return r.Err == nil && r.Value.IsLeader() && etcdclient.AreMissingAmong(replies, r.Value.advertised)
	})
}

// explainFailures returns the joined errors of the replies, with the reason for each timeout.
func explainFailures(ctx context.Context, config EtcdConfig, replies []memberReply) error {
	errs := make([]error, len(replies))
	var wg fail.Group
	for i, r := range replies {
		wg.Go(func() { errs[i] = config.Silence(ctx, r.Endpoint, r.Err) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// add adds the members that have answered, and logs the other endpoints.
func (c *Cluster) add(ctx context.Context, replies []memberReply) error {
	for _, r := range replies {
		switch {
		case r.Err == nil:
			c.Members = append(c.Members, r.Value)
		case r.IsMissing():
			c.skipped = append(c.skipped, r.Endpoint)
		case etcdclient.IsTimeout(r.Err):
			c.timedOut = append(c.timedOut, r.Endpoint)
		}
	}
	if err := ctx.Err(); err != nil { // gRPC does not return the context's own error
		return err
	}

	for _, r := range replies {
		if r.IsMissing() { // the member may only be far away
			c.log.Info("continuing without an endpoint that has not answered yet", "endpoint", r.Endpoint)
		} else if r.Err != nil {
			c.log.Warn("endpoint does not answer", "error", r.Err)
		}
	}

	c.ID = c.Members[0].Status.Header.ClusterId
	if err := c.checkOneCluster(); err != nil {
		return err
	}

	c.loadNames(ctx)
	return nil
}

// connectSkipped waits for the endpoints that [Connect] has not waited for.
func (c *Cluster) connectSkipped(ctx context.Context) error {
	isConnected := func(endpoint string) bool {
		return slices.ContainsFunc(c.Members, func(m *Member) bool { return m.Endpoint == endpoint })
	}
	endpoints := slices.DeleteFunc(c.skipped, isConnected) // by [Cluster.Discover]
	c.skipped = nil
	if len(endpoints) == 0 {
		return nil
	}
	return c.add(ctx, etcdclient.AskAll(ctx, endpoints, c.connect, nil))
}

// Endpoints returns the endpoints that are known to belong to the cluster.
func (c *Cluster) Endpoints() []string {
	var all []string
	for _, m := range c.Members {
		all = append(all, m.Endpoint)
	}
	for _, endpoint := range c.skipped {
		if !slices.Contains(all, endpoint) { // [Cluster.Discover] may have connected it
			all = append(all, endpoint)
		}
	}
	return all
}

// Discover connects to the members that are not among the endpoints, using the client URLs in the member list. It
// returns the names of the members that do not respond.
func (c *Cluster) Discover(ctx context.Context) (unreachable []string) {
	missing := slices.DeleteFunc(c.listMembers(ctx), func(listed *pb.Member) bool { return c.Member(listed.ID) != nil })

	found := make([]*Member, len(missing))
	var wg fail.Group
	for i, listed := range missing {
		wg.Go(func() { found[i] = c.connectListed(ctx, listed) })
	}
	wg.Wait()

	for i, listed := range missing {
		if found[i] == nil {
			unreachable = append(unreachable, fmt.Sprintf("%s (%x)", listed.Name, listed.ID))
			continue
		}

		found[i].Name = listed.Name
		found[i].clientURLs = c.Members[0].clientURLs
		c.Members = append(c.Members, found[i])
	}
	return unreachable
}

// connectListed connects to a member at one of its client URLs, or returns nil.
func (c *Cluster) connectListed(ctx context.Context, listed *pb.Member) (found *Member) {
	// A URL may reach a different member, through a tunnel or a loopback address.
	isListed := func(r memberReply) bool {
		return r.Err == nil && r.Value.ID == listed.ID && r.Value.Status.Header.ClusterId == c.ID
	}
	isFound := func(replies []memberReply) bool { return slices.ContainsFunc(replies, isListed) }

	for _, r := range etcdclient.AskAll(ctx, listed.ClientURLs, c.connect, isFound) {
		if found == nil && isListed(r) {
			found = r.Value
		} else if r.Err == nil {
			_ = r.Value.client.Close()
		}
	}
	return found
}

func (c *Cluster) connect(ctx context.Context, endpoint string) (*Member, error) {
	return connect(ctx, c.config, endpoint)
}

func connect(ctx context.Context, config etcdclient.Config, endpoint string) (*Member, error) {
	client, err := config.DialWithin(ctx, endpoint)
	if err != nil {
		return nil, err
	}

	m := &Member{Endpoint: endpoint, client: client, config: config}
	if err := m.identify(ctx); err != nil {
		_ = client.Close()
		return nil, err
	}
	return m, nil
}

// identify reads the member's own member list, and then its status.
func (m *Member) identify(ctx context.Context) (err error) {
	ctx, cancel := m.withTimeout(ctx)
	defer cancel()

	// Ignore the error, because the request for the status reports it.
	list, _ := pb.NewClusterClient(m.client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{})
	if isRemoved(list) {
		return fail.WithHint(fmt.Errorf("%s: this member was removed from the cluster", m.Endpoint),
			"specify the client URLs of the cluster's current members")
	}
	for _, listed := range list.GetMembers() {
		m.advertised = append(m.advertised, listed.ClientURLs...)
	}

	m.Status, err = m.status(ctx)
	m.ID = m.Status.GetHeader().GetMemberId()
	return err
}

// isRemoved reports whether a member is missing from its own member list. The list may be nil. A removed member still answers
// for a second, and panics on a status request.
func isRemoved(list *pb.MemberListResponse) bool {
	id := list.GetHeader().GetMemberId() // a proxy reports member id 0
	return id != 0 && !slices.ContainsFunc(list.Members, func(listed *pb.Member) bool { return listed.ID == id })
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
