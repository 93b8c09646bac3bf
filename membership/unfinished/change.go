package unfinished

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A Change is the record of a membership change, stored in etcd under [membership.RolloutKey].
//
// Any etcd client can write that key, so the record cannot be trusted. It therefore holds no ready-made commands: etcdha
// builds the commands that it suggests to the user from the record's fields.
//
// The type parameter A describes an added member, and D describes a departing member. Each is [Place], or a type that embeds
// Place.
type Change[A, D any] struct {
	// ClusterID identifies the cluster that is being changed. If a backup that contains this record is restored as a new
	// cluster, the mismatching ID shows that the record does not apply there.
	ClusterID uint64    `json:"clusterID,string"`
	Since     time.Time `json:"since,omitzero"`

	// IsTarget is true if the change was started by "apply --target FILE", where FILE lists the desired members.
	IsTarget bool `json:"target,omitempty"`

	// Unconfirmed and SkipsApiservers record the flags --unconfirmed and --apiservers=none.
	Unconfirmed     []string `json:"unconfirmed,omitempty"`
	SkipsApiservers bool     `json:"skipsApiservers,omitempty"`

	Arrivals   []A `json:"arrivals"`
	Departures []D `json:"departures"`

	// Apiservers holds the addresses of the kube-apiservers. etcdha normally discovers them from keys in etcd, but a
	// kube-apiserver is missing from those keys while it restarts. The saved addresses fill that gap.
	Apiservers []string `json:"apiservers"`
}

// A Place describes a member that is being added or removed, and its host.
type Place struct {
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`

	// Destination is the ssh destination of the member's host, as the user typed it. Its Host field is empty if the user
	// identified the member with --peer-urls instead.
	Destination remote.Destination `json:"ssh,omitzero"`

	IsNode bool      `json:"controlPlane,omitempty"`
	ID     quorum.ID `json:"id,omitzero"`    // id of a departing member; 0 if its host was set up but never joined
	IsGone bool      `json:"gone,omitempty"` // the user has declared the host lost

	// IsKept is true for an entry of [Change.Arrivals] that is not a new member. It is an existing member that was going to
	// be removed, until the user canceled the removal.
	IsKept bool `json:"kept,omitempty"`
}

// Address returns the host of the first peer URL.
func (p Place) Address() string { return append(etcdclient.Hosts(p.PeerURLs...), "")[0] }

// DeleteChange is the command that deletes the [Change] record from etcd. etcdha suggests this command to the user if the
// record seems to have been written by another program.
const DeleteChange advice.Command = "etcdctl del " + membership.RolloutKey

// InCluster returns the unfinished membership change that is recorded in etcd, if any. It reads the connected member's
// local data, so it needs no quorum.
func InCluster(ctx context.Context, conn *grpc.ClientConn) []Work {
	ctx, cancel := context.WithTimeout(ctx, membership.AnswerTimeout)
	defer cancel()

	found, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{
		Key: []byte(membership.RolloutKey), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(membership.RolloutKey)),
		Serializable: true, Limit: 2,
	})
	if err != nil || len(found.Kvs) == 0 || string(found.Kvs[0].Key) != membership.RolloutKey {
		return nil
	}

	list, err := pb.NewClusterClient(conn).MemberList(ctx, new(pb.MemberListRequest))
	if err != nil {
		return nil
	}

	var members []membership.Listed
	for _, m := range list.Members {
		members = append(members, membership.Listed{ID: quorum.ID(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, Learner: m.IsLearner})
	}

	all := OfChange(found.Kvs[0].Value, list.Header.ClusterId, members)
	for i := range all {
		all[i].IsRunning = isLiveMark(ctx, conn, found.Kvs[len(found.Kvs)-1])
	}
	return all
}

// isLiveMark reports whether key is the lock of an etcdha command that is still running. The existence of the key does not
// prove that: during a CORRUPT alarm, etcd keeps a key even after its lease has expired. So isLiveMark also checks the lease.
func isLiveMark(ctx context.Context, conn *grpc.ClientConn, key *mvccpb.KeyValue) bool {
	if string(key.Key) != membership.RunningKey {
		return false
	}

	// The lease cannot be checked without a leader. On an error, assume that the command is running.
	isOver, _ := membership.LeaseOver(ctx, conn, key.Lease)
	return !isOver
}

// Observed calls [InCluster] on the observed leader, or else on any voter that answered.
func Observed(ctx context.Context, client *membership.EtcdClient, o *membership.Observation) []Work {
	for _, m := range append([]*membership.Member{o.Member(o.Leader)}, o.Listed()...) {
		if m == nil || m.Status == nil || m.Learner {
			continue
		}

		if conn, err := client.ConnWithin(ctx, m.Endpoint); err == nil {
			return InCluster(ctx, conn)
		}
	}
	return nil
}

// OfChange returns the unfinished work described by a JSON-encoded [Change]. It returns nil if the record is invalid or
// belongs to another cluster.
func OfChange(data []byte, clusterID uint64, members []membership.Listed) []Work {
	c := change{members: members}
	if json.Unmarshal(data, &c.Change) != nil || c.ClusterID != clusterID {
		return nil
	}

	// An entry of Departures with ID 0 stands for a host that was set up for etcd but never joined the cluster. Drop such an
	// entry if the member list now has a member with the same peer URLs, because the host has then joined after all.
	c.Departures = slices.DeleteFunc(c.Departures, func(d Place) bool {
		return d.ID == 0 && slices.ContainsFunc(members, func(m membership.Listed) bool { return slices.Equal(m.PeerURLs, d.PeerURLs) })
	})
	if len(c.Arrivals)+len(c.Departures) == 0 {
		return nil
	}

	w := Work{Code: finding.ChangeUnfinished, What: "a change of members", Since: c.Since, Members: c.involved()}
	isUnusual := func(p Place) bool { return !p.destination().IsPlain() }
	// If an ssh destination in the record looks unusual, do not build a command from the record. The destination would become
	// an argument of that command, and could be parsed as a flag.
	if slices.ContainsFunc(slices.Concat(c.Arrivals, c.Departures), isUnusual) {
		w.Ways = NewWays(repeatCommand, advice.Hintf("run: %s", DeleteChange))
	} else {
		w.Ways = NewWays(c.continueAdvice(), c.giveUpAdvice())
	}

	return []Work{w}
}

type change struct {
	Change[Place, Place]
	members []membership.Listed
}

func (p Place) destination() remote.Destination {
	p.Destination.Host = cmp.Or(p.Destination.Host, p.Name, p.Address())
	return p.Destination
}

// involved returns the value of [Work.Members]: a comma-separated list of the members being added or removed. A member that
// has never started has no name in etcd, so the list also includes its id.
func (c change) involved() string {
	var labels []string
	for _, p := range slices.Concat(c.Arrivals, c.Departures) {
		labels = append(labels, p.Name)

		for _, m := range c.members {
			if m.ID == p.ID || slices.Equal(m.PeerURLs, p.PeerURLs) {
				labels = append(labels, m.Label())
			}
		}
	}
	return strings.Join(slices.Compact(labels), ",")
}

func (c change) isMember(d Place) bool {
	return slices.ContainsFunc(c.members, func(m membership.Listed) bool { return m.ID == d.ID })
}

func (c change) wasRemoved(d Place) bool { return d.ID != 0 && !c.isMember(d) }

func filter(places []Place, is func(Place) bool) []Place {
	return slices.DeleteFunc(slices.Clone(places), func(p Place) bool { return !is(p) })
}

// continueAdvice returns the command that finishes the change, for [Ways.Continue].
func (c change) continueAdvice() advice.Hint {
	added := filter(c.Arrivals, func(a Place) bool { return !a.IsKept })
	removed := filter(c.Departures, func(d Place) bool { return d.ID != 0 })

	switch {
	case c.IsTarget:
		return c.format(advice.Change{Verb: "apply --target FILE"}, slices.Concat(removed, added))
	case len(added) == 0 && len(c.Departures) > 0:
		return c.command("remove", c.Departures...)
	case len(added) == 0:
		return c.command("add", c.Arrivals...)
	case len(added) == 1 && len(removed) == 1:
		return c.addCommand("replace", added, removed[0], added[0])
	case slices.ContainsFunc(removed, c.isMember):
		return repeatCommand
	}
	return c.addCommand("add", added, added...)
}

// addCommand is like [change.command], but includes the new member's peer URLs if the user gave them instead of a host.
func (c change) addCommand(verb string, added []Place, places ...Place) advice.Hint {
	command := advice.Change{Verb: verb, Names: c.names(places)}
	if len(added) == 1 && added[0].Destination.Host == "" {
		command.PeerURLs = added[0].PeerURLs
	}
	return c.format(command, places)
}

// giveUpAdvice returns the command that abandons the change, or an empty hint if it is too late.
//
// If the change has new members that have not yet replaced old members, the command removes those new members. Otherwise, the
// command is "member add" for the old members that were to be removed but are still in the cluster. Adding such a member
// cancels its removal, because the new command supersedes the unfinished change and does not remove the member.
func (c change) giveUpAdvice() advice.Hint {
	remaining := filter(c.Departures, c.isMember)
	hasRemoved := slices.ContainsFunc(c.Departures, c.wasRemoved)

	added := filter(c.Arrivals, func(a Place) bool {
		isOnOldHost := slices.ContainsFunc(remaining, func(d Place) bool { return slices.Equal(d.PeerURLs, a.PeerURLs) })
		votes := slices.ContainsFunc(c.members, func(m membership.Listed) bool { return !m.Learner && slices.Equal(m.PeerURLs, a.PeerURLs) })
		hasReplaced := hasRemoved && votes
		return !a.IsKept && !isOnOldHost && !hasReplaced
	})

	switch {
	case len(added) > 0:
		return c.command("remove", added...)
	case len(remaining) > 0:
		for i := range remaining {
			remaining[i].IsGone = false
		}
		return c.command("add", remaining...)
	}
	return advice.Hint{}
}

func (c change) command(verb string, places ...Place) advice.Hint {
	return c.addCommand(verb, nil, places...)
}

// names returns one command-line argument for each of the given members, normally its ssh destination. For a member that was
// already removed, the argument is the member id, because its host may now run a new member with the same name.
func (c change) names(places []Place) (names []string) {
	// Find the ssh user and port that the interrupted command used. The suggested command may need them to log in to hosts
	// that are not among its arguments.
	var login remote.Destination
	for _, p := range slices.Concat(places, c.Departures, c.Arrivals) {
		login.User = cmp.Or(login.User, p.Destination.User)
		login.Port = cmp.Or(login.Port, p.Destination.Port)
	}

	for _, p := range places {
		d := p.destination()
		if len(places) < len(c.Departures)+len(c.Arrivals) {
			d.User = cmp.Or(d.User, login.User)
			d.Port = cmp.Or(d.Port, login.Port)
		}
		if c.wasRemoved(p) {
			d.Host = p.ID.String()
		}
		names = append(names, d.String())
	}

	return names
}

// format returns the advice "run: COMMAND". It adds the flags that mark members as control-plane nodes or their hosts as
// lost. It also repeats the flags --unconfirmed and --apiservers=none if the interrupted command had them.
func (c change) format(command advice.Change, places []Place) advice.Hint {
	layout := advice.OfHost(slices.ContainsFunc(places, func(p Place) bool { return p.IsNode }))
	for _, p := range filter(places, func(p Place) bool { return p.IsGone }) {
		command.Gone = append(command.Gone, p.Address())
	}

	var flags string
	for _, host := range c.Unconfirmed {
		flags += " --unconfirmed=" + text.Quote(host)
	}
	if c.SkipsApiservers {
		flags += " --apiservers=none"
	}
	return advice.Hintf("run: %s", layout.Line(command)+advice.Command(flags))
}
