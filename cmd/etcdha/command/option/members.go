package option

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// ConnectMembers connects to a cluster. Tests replace it by a cluster in memory.
var ConnectMembers = func(config etcdclient.Config) MemberClient {
	return etcdMembers{membership.Connect(config, cmdline.Now)}
}

// MemberClient is a connection to a cluster.
type MemberClient interface {
	membership.Client
	// Registry returns what kube-apiservers and operators write for each other.
	Registry(endpoints []string) apiserver.Registry
	// Unfinished returns the change of members that the cluster has a record of.
	Unfinished(ctx context.Context, o *membership.Observation) []unfinished.Work
	Close()
}

type etcdMembers struct{ *membership.EtcdClient }

func (c etcdMembers) Registry(endpoints []string) apiserver.Registry {
	return apiserver.NewRegistry(c.Conn, endpoints, apiserver.DefaultEtcdPrefix)
}

func (c etcdMembers) Unfinished(ctx context.Context, o *membership.Observation) []unfinished.Work {
	return unfinished.Observed(ctx, c.EtcdClient, o)
}

// Members has the flags for how to reach a cluster, and where its members are.
type Members struct {
	Zones  cli.StringSlice // NAME=ZONE
	Etcd   Connection
	Joins  bool     // the etcd on this host may be of another cluster: it is asked last
	Others []string // more endpoints

	// KeepsCertificates lets the command connect after it has deleted its own certificates.
	KeepsCertificates bool
}

// ZoneFlag returns --zone.
func (o *Members) ZoneFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "zone", Destination: &o.Zones,
		Usage: "assign a member to a failure zone, as `NAME=ZONE`; may be repeated"}
}

// Open connects to the cluster. The caller closes the client.
func (o *Members) Open(ctx context.Context, c *cmdline.Call) (*Cluster, error) {
	zones, err := ParseZones(o.Zones.Value())
	if err != nil {
		return nil, err
	}
	config, err := o.Etcd.Config(ctx, c)
	if err != nil {
		return nil, err
	}
	config.Endpoints = slices.Concat(o.Others, config.Endpoints)
	if o.Joins {
		here := slices.DeleteFunc(slices.Clone(config.Endpoints), func(url string) bool { return !host.IsLocal(url) })
		config.Endpoints = append(slices.DeleteFunc(config.Endpoints, host.IsLocal), here...)
	}
	if o.KeepsCertificates {
		config = etcdclient.KeepCertificates(config)
	}
	return &Cluster{Client: ConnectMembers(config), Config: config, Endpoints: config.Endpoints, Zones: zones, configured: o.Etcd.zones}, nil
}

// Observe looks at the cluster once. It refuses zones of unknown members.
func (o *Members) Observe(ctx context.Context, c *cmdline.Call) (*membership.Observation, error) {
	m, err := o.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	defer m.Client.Close()
	seen, err := m.Observe(ctx)
	if err != nil {
		return nil, err
	}
	return seen, CheckZones(seen, m.Zones, nil)
}

// Cluster is the connection of a command to a cluster.
type Cluster struct {
	Config    etcdclient.Config // of Client
	Client    MemberClient
	Endpoints []string
	Zones     map[string]string // given by the user
	ID        uint64            // its id; 0: that of the first endpoint that answers

	configured map[string]string // zones of the file, which may name members that are gone
}

// AllZones returns the zone of each member: the given one, or else that of the file.
func (m *Cluster) AllZones() map[string]string {
	all := make(map[string]string)
	maps.Copy(all, m.configured)
	maps.Copy(all, m.Zones)
	return all
}

// Observe looks at the cluster once. With a CORRUPT alarm, it also compares the data of the
// members, because the alarm may name the wrong one. A member without a hash is not known to be right.
func (m *Cluster) Observe(ctx context.Context) (*membership.Observation, error) {
	o, err := membership.Observe(ctx, m.Client, m.ObserveOptions())
	if err == nil && o.Alarmed(membership.Corrupt) {
		_, _ = membership.AgreeHash(ctx, m.Client, o)
		err = ctx.Err()
	}
	return o, err
}

// ObserveLeader also returns the leader, for a request that needs quorum.
func (m *Cluster) ObserveLeader(ctx context.Context) (*membership.Observation, *membership.Member, error) {
	seen, err := m.Observe(ctx)
	if err != nil {
		return nil, nil, err
	}
	leader := seen.Member(seen.Leader)
	switch {
	case !seen.HasQuorum:
		hint := etcdflags.OfHost("/").CommandsFor(seen.ClusterID).NoQuorum()
		return nil, nil, fail.WithHint(errors.New("quorum is lost, so the cluster cannot be changed"), "%s", hint)
	case leader == nil || leader.Status == nil:
		return nil, nil, fail.WithHint(errors.New("the leader cannot be reached from this host"),
			"run this command on the leader's host; to find the leader, run: etcdha member status")
	}
	return seen, leader, nil
}

// ObserveOptions returns the options with which [Cluster.Observe] looks at the cluster.
func (m *Cluster) ObserveOptions() membership.ObserveOptions {
	return membership.ObserveOptions{
		Endpoints: m.Endpoints, ClusterID: m.ID, Zones: m.AllZones(),
		Now: cmdline.Now, Sleep: cmdline.Sleep, LookupHost: host.LookupHost, TryPeers: true,
	}
}

// ParseZones returns the zone of each member from the values of --zone.
func ParseZones(pairs []string) (map[string]string, error) {
	zones := make(map[string]string)
	for _, pair := range cmdline.SplitLists(pairs...) {
		name, zone, ok := strings.Cut(pair, "=")
		if !ok || name == "" || zone == "" {
			return nil, fail.WithHint(fail.Usagef("--zone %q: NAME=ZONE is needed", pair), "for example --zone m1=a --zone m2=b")
		}
		if other, twice := zones[name]; twice && other != zone {
			return nil, fail.Usagef("--zone: member %s is assigned to two zones, %s and %s", name, other, zone)
		}
		zones[name] = zone
	}
	return zones, nil
}

// CheckZones refuses the zone of an unknown member. The member that was meant would have
// none, and the cluster would seem to be spread better than it is.
func CheckZones(o *membership.Observation, zones map[string]string, new []string) error {
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		if slices.Contains(new, name) {
			continue
		}
		if _, err := o.Named(name); err != nil {
			return fmt.Errorf("--zone: %w", err)
		}
	}
	return nil
}

// orderOfRecovery is the order in which nothing is lost that could be kept.
const orderOfRecovery = `If no member is running, ` + installer.Recover + `
To recover manually, follow this order (docs/restore.md):
1. start every etcd whose data directory still exists; if a majority starts, nothing is lost
2. then replace each member that does not start; ` + advice.AskStatus + `
3. only if a majority will never start: etcdha restore salvage DIR... with all remaining data directories
4. only if no data directory is left: etcdha restore now --kubernetes`

// WithRecoveryOrder adds the order to the hint of an error, if nothing runs at any endpoint. A member that refuses a password or a
// certificate is not lost.
func WithRecoveryOrder(err error) error {
	if !etcdclient.Down(err) {
		return err
	}
	order := orderOfRecovery
	if i := etcdflags.OfHost("/").ManagerOf(0); i != nil {
		order = i.MemberHint() + "\nif a majority will never start, " + i.RecoverHint()
	}
	return fail.ReplaceHint(err, "%s", strings.TrimPrefix(fail.Hint(err)+"\n"+order, "\n"))
}
