package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/host"
)

func membersCommand() *cli.Command {
	return &cli.Command{
		Name:   "member",
		Usage:  "show the members of a cluster, and change them without risk to quorum",
		Action: cmdline.Group,
		Subcommands: []*cli.Command{
			memberListCommand(), memberStatusCommand(), whatIfCommand(), joinCommand(),
			memberAddCommand(), promoteCommand(), removeCommand(), replaceCommand(), updateCommand(),
			moveLeaderCommand(), memberApplyCommand(), memberGuardCommand(), defragCommand(),
		},
	}
}

// connectMembers connects to a cluster. Tests replace it by a cluster in memory.
var connectMembers = func(config etcdclient.Config) memberClient {
	return etcdMembers{membership.Connect(config, cmdline.Now)}
}

// memberClient is a connection to a cluster.
type memberClient interface {
	membership.Client
	// Registry returns what kube-apiservers and operators write for each other.
	Registry(endpoints []string) apiserver.Registry
	Close()
}

type etcdMembers struct{ *membership.EtcdClient }

func (c etcdMembers) Registry(endpoints []string) apiserver.Registry {
	return apiserver.NewRegistry(c.Conn, endpoints, apiserver.DefaultEtcdPrefix)
}

// memberOptions are how to reach a cluster, and where its members are.
type memberOptions struct {
	zones  cli.StringSlice // NAME=ZONE
	etcd   connectionOptions
	joins  bool     // the etcd on this host may be of another cluster: it is asked last
	others []string // more endpoints
}

func (o *memberOptions) zoneFlag() cli.Flag {
	return &cli.StringSliceFlag{Name: "zone", Destination: &o.zones, Usage: "`NAME=ZONE` of a member; the members of a zone fail together; may be repeated"}
}

// members is the connection of a command to a cluster.
type members struct {
	client    memberClient
	endpoints []string
	zones     map[string]string
	cluster   uint64 // its id; 0: that of the first endpoint that answers
}

// open connects to the cluster. The caller closes the client.
func (o *memberOptions) open(ctx context.Context, c *cmdline.Call) (*members, error) {
	zones, err := parseZones(o.zones.Value())
	if err != nil {
		return nil, err
	}
	config, err := o.etcd.connection(ctx, c)
	if err != nil {
		return nil, err
	}
	config.Endpoints = slices.Concat(o.others, config.Endpoints)
	if o.joins {
		here := slices.DeleteFunc(slices.Clone(config.Endpoints), func(url string) bool { return !host.IsLocal(url) })
		config.Endpoints = append(slices.DeleteFunc(config.Endpoints, host.IsLocal), here...)
	}
	return &members{client: connectMembers(config), endpoints: config.Endpoints, zones: zones}, nil
}

// observe looks at the cluster once. It refuses zones of unknown members, except for the names of new ones.
func (o *memberOptions) observe(ctx context.Context, c *cmdline.Call, new ...string) (*membership.Observation, error) {
	m, err := o.open(ctx, c)
	if err != nil {
		return nil, err
	}
	defer m.client.Close()
	seen, err := m.observe(ctx)
	if err != nil {
		return nil, err
	}
	return seen, checkZones(seen, m.zones, new)
}

func parseZones(pairs []string) (map[string]string, error) {
	zones := make(map[string]string)
	for _, pair := range cmdline.SplitLists(pairs...) {
		name, zone, ok := strings.Cut(pair, "=")
		if !ok || name == "" || zone == "" {
			return nil, fail.WithHint(fail.Usagef("--zone %q: NAME=ZONE is needed", pair), "for example --zone m1=a --zone m2=b")
		}
		if other, twice := zones[name]; twice && other != zone {
			return nil, fail.Usagef("--zone: %s is both in %s and in %s", name, other, zone)
		}
		zones[name] = zone
	}
	return zones, nil
}

// checkZones refuses the zone of an unknown member. The member that was meant would have
// none, and the cluster would seem to be spread better than it is.
func checkZones(o *membership.Observation, zones map[string]string, new []string) error {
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

// observe looks at the cluster once. With a CORRUPT alarm, it also compares the data of the
// members, because the alarm may name the wrong one. A member without a hash is not known to be right.
func (m *members) observe(ctx context.Context) (*membership.Observation, error) {
	o, err := membership.Observe(ctx, m.client, m.options())
	if err == nil && o.Alarmed(membership.Corrupt) {
		_, _ = membership.AgreeHash(ctx, m.client, o)
		err = ctx.Err()
	}
	return o, err
}

// observeLeader also returns the leader, for a request that needs quorum.
func (m *members) observeLeader(ctx context.Context) (*membership.Observation, *membership.Member, error) {
	seen, err := m.observe(ctx)
	if err != nil {
		return nil, nil, err
	}
	leader := seen.Member(seen.Leader)
	if leader == nil || leader.Status == nil || !seen.HasQuorum {
		return nil, nil, fail.WithHint(errors.New("quorum is lost, and nothing can be changed without it"), "etcdha member status")
	}
	return seen, leader, nil
}

func (m *members) options() membership.ObserveOptions {
	return membership.ObserveOptions{Endpoints: m.endpoints, ClusterID: m.cluster, Zones: m.zones, Now: cmdline.Now, Sleep: cmdline.Sleep, LookupHost: host.LookupHost, TryPeers: true}
}
