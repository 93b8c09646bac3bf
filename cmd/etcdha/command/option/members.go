package option

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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
	// Registry returns access to the records that kube-apiservers and operators keep in etcd.
	Registry(endpoints []string) apiserver.Registry

	// Unfinished returns the unfinished membership change that is recorded in etcd, if any.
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

// Members has the flags for connecting to a cluster, and for the failure zones of its members.
type Members struct {
	Zones  cli.StringSlice // NAME=ZONE
	Etcd   Connection
	Joins  bool     // ask this host's etcd last, because it may belong to another cluster
	Others []string // additional endpoints, which are tried first

	// KeepsCertificates lets the command keep connecting to etcd even after it has deleted the certificate files that it
	// uses.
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
		local := slices.DeleteFunc(slices.Clone(config.Endpoints), func(url string) bool { return !host.IsLocal(url) })
		config.Endpoints = append(slices.DeleteFunc(config.Endpoints, host.IsLocal), local...)
	}
	if o.KeepsCertificates {
		config = etcdclient.KeepCertificates(config)
	}

	return &Cluster{Client: ConnectMembers(config), Config: config, Endpoints: config.Endpoints, Zones: zones, configured: o.Etcd.zones}, nil
}

// Observe connects, and observes the cluster once. It refuses a --zone for an unknown member.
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
	Config    etcdclient.Config // the settings of Client
	Client    MemberClient
	Endpoints []string
	Zones     map[string]string // given by the user
	ID        uint64            // the expected cluster ID; if 0, the first endpoint that answers decides

	configured map[string]string // zones from the configuration file, which may name removed members
}

// AllZones returns the zone of each member. A zone from --zone overrides the configuration file.
func (m *Cluster) AllZones() map[string]string {
	all := make(map[string]string)
	maps.Copy(all, m.configured)
	maps.Copy(all, m.Zones)
	return all
}

// Observe observes the cluster once. During a CORRUPT alarm, it also compares the members' hashes, because the member that the
// alarm names may not be the corrupt member. A member that returns no hash is not assumed to be intact.
func (m *Cluster) Observe(ctx context.Context) (*membership.Observation, error) {
	o, err := membership.Observe(ctx, m.Client, m.ObserveOptions())
	if err == nil && o.Alarmed(membership.Corrupt) {
		_, _ = membership.AgreeHash(ctx, m.Client, o)
		err = ctx.Err()
	}
	return o, err
}

// ErrBusy means that the cluster has a leader, but does not answer in time. See [membership.Observation.IsBusy].
var ErrBusy = errors.New("etcd has a leader, but does not answer in time")

// observeWhenIdle is like [Cluster.Observe], but waits up to [membership.DefaultWait] while the cluster is busy.
func (m *Cluster) observeWhenIdle(ctx context.Context, c *cmdline.Call) (*membership.Observation, error) {
	deadline := cmdline.Now().Add(membership.DefaultWait)
	stages := c.NewStages()

	seen, err := m.Observe(ctx)
	for isBusy := err == nil && seen.IsBusy(); isBusy; {
		if cmdline.Now().After(deadline) {
			return nil, fail.WithHint(ErrBusy, "check the load and the disks of its hosts, and repeat the command")
		}

		stages.Waiting(ErrBusy.Error() + "; it may be busy with a large deletion")
		if err := cmdline.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}

		// A busy member may also miss the limit for its status.
		seen, err = m.Observe(ctx)
		isBusy = etcdclient.IsTimeout(err) || err == nil && seen.IsBusy()
	}
	return seen, err
}

// ObserveLeader is like [Cluster.Observe], and also returns the leader. It waits while the cluster is busy, and fails if the
// cluster has no quorum.
func (m *Cluster) ObserveLeader(ctx context.Context, c *cmdline.Call) (*membership.Observation, *membership.Member, error) {
	seen, err := m.observeWhenIdle(ctx, c)
	if err != nil {
		return nil, nil, err
	}

	leader := seen.Member(seen.Leader)
	switch {
	case !seen.HasQuorum:
		hint := CommandsFor(seen).NoQuorum()
		return nil, nil, fail.WithHint(errors.New("quorum is lost, so the cluster cannot be changed"), "%s", hint)
	case leader == nil || leader.Status == nil:
		return nil, nil, fail.WithHint(errors.New("the leader cannot be reached from this host"),
			"run this command on the leader's host; to find the leader, run: %s", advice.MemberStatus)
	}
	return seen, leader, nil
}

// CommandsFor returns the commands to suggest for an observed cluster.
func CommandsFor(seen *membership.Observation) installer.Commands {
	return seen.WithCommands(etcdflags.OfHost("/").CommandsFor(seen.ClusterID)).Commands()
}

// ObserveOptions returns the options with which [Cluster.Observe] looks at the cluster.
func (m *Cluster) ObserveOptions() membership.ObserveOptions {
	return membership.ObserveOptions{
		Endpoints: m.Endpoints, ClusterID: m.ID, Zones: m.AllZones(),
		Now: cmdline.Now, Sleep: cmdline.Sleep, LookupHost: host.LookupHost, LeadsHere: host.LeadsHere, TryPeers: true,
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

// CheckZones refuses a --zone flag that names an unknown member, which is probably a typo. The intended member would be
// left without a zone, and the members would seem to be spread over the zones better than they really are.
func CheckZones(o *membership.Observation, zones map[string]string, new []string) error {
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		if slices.Contains(new, name) {
			continue
		}

		m, err := o.Named(name)
		if err != nil {
			return fmt.Errorf("--zone: %w", err)
		}
		if m.Name != name {
			return fail.Usagef("--zone takes the name of a member, and %s is not the name of %s", name, m.Label())
		}
	}
	return nil
}

// orderOfRecovery lists the ways to recover a cluster, beginning with the way that loses the least data.
var orderOfRecovery = advice.Hintf(`If no member is running, %s
To recover manually, follow this order (docs/disasters.md#by-hand):
1. start every etcd whose data directory still exists; if a majority starts, nothing is lost
2. then replace each member that does not start; %s
3. only if a majority will never start: %s with all remaining data directories
4. only if no data directory is left: %s`,
	installer.Recover, advice.AskStatus,
	advice.Command("etcdha restore salvage DIR..."), advice.Command("etcdha restore now --kubernetes"))

// WithRecoveryOrder adds the recovery steps to an error's hint if etcd is down at all of the endpoints. A member that only
// rejects a password or a certificate needs no recovery.
func WithRecoveryOrder(err error, endpoints []string) error {
	commands := etcdflags.OfHost("/").CommandsFor(0).ForMembersAt(endpoints...)
	isDown := etcdclient.Down(err) || commands.InPods() && etcdclient.DownOrUnresolved(err)
	if !isDown {
		return err
	}

	order := orderOfRecovery
	if commands.IsManaged() {
		order = advice.Hintf("%s\nif a majority will never start, %s", commands.MemberHint(), commands.Recover())
	}
	return fail.ReplaceHint(err, "%s", advice.Lines(fail.Hint(err), order))
}
