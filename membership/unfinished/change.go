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

// A Change is the value of [membership.RolloutKey]. Any client of etcd can write it, so it has no text of a command.
// A and D are [Place], or types that embed it.
type Change[A, D any] struct {
	ClusterID uint64    `json:"clusterID,string"` // a restore brings the record of another cluster
	Since     time.Time `json:"since,omitzero"`
	IsTarget  bool      `json:"target,omitempty"` // a file has its members
	// Unconfirmed and SkipsApiservers are the flags --unconfirmed and --apiservers none.
	Unconfirmed     []string `json:"unconfirmed,omitempty"`
	SkipsApiservers bool     `json:"skipsApiservers,omitempty"`

	Arrivals   []A      `json:"arrivals"`
	Departures []D      `json:"departures"`
	Apiservers []string `json:"apiservers"` // addresses, saved because etcd does not list an apiserver while it restarts
}

// A Place is a member that comes or goes, and its host.
type Place struct {
	Name        string             `json:"name"`
	PeerURLs    []string           `json:"peerURLs"`
	Destination remote.Destination `json:"ssh,omitzero"` // as the user has typed it; with --peer-urls, it has no host
	IsNode      bool               `json:"controlPlane,omitempty"`
	ID          quorum.ID          `json:"id,omitzero"`    // of a departure; 0 for a host that was only prepared
	IsGone      bool               `json:"gone,omitempty"` // the user has given up the host
	IsKept      bool               `json:"kept,omitempty"` // the arrival is an old member, whose removal was given up
}

// Address returns the host of the first peer URL.
func (p Place) Address() string { return append(etcdclient.Hosts(p.PeerURLs...), "")[0] }

// DeleteChange is the way out of a record that etcdha has not written.
const DeleteChange = "etcdctl del " + membership.RolloutKey

// InCluster returns the change of members that the member at the other end knows of. It needs no quorum.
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

// isLiveMark reports whether a key shows that a command runs. During a CORRUPT alarm, the key outlives its lease.
func isLiveMark(ctx context.Context, conn *grpc.ClientConn, key *mvccpb.KeyValue) bool {
	if string(key.Key) != membership.RunningKey {
		return false
	}

	isOver, _ := membership.LeaseOver(ctx, conn, key.Lease) // without a leader, only the key is known
	return !isOver
}

// Observed is [InCluster] at the leader of an observation, or else at any voter that has answered.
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

// OfChange returns the work of a [Change] in JSON, if it belongs to the cluster.
func OfChange(data []byte, clusterID uint64, members []membership.Listed) []Work {
	c := change{members: members}
	if json.Unmarshal(data, &c.Change) != nil || c.ClusterID != clusterID {
		return nil
	}
	c.Departures = slices.DeleteFunc(c.Departures, func(d Place) bool { // a prepared host may have joined by other means
		return d.ID == 0 && slices.ContainsFunc(members, func(m membership.Listed) bool { return slices.Equal(m.PeerURLs, d.PeerURLs) })
	})
	if len(c.Arrivals)+len(c.Departures) == 0 {
		return nil
	}
	w := Work{Code: finding.ChangeUnfinished, What: "a change of members", Since: c.Since, Members: c.involved()}
	isOdd := func(p Place) bool { return !p.destination().IsPlain() }
	if slices.ContainsFunc(slices.Concat(c.Arrivals, c.Departures), isOdd) { // its text could be a flag
		w.Continue, w.GiveUp = repeatLine, "run: "+DeleteChange
	} else {
		w.Continue, w.GiveUp = c.forward(), c.back()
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

// involved returns the members that come or go, for [Work.Members]. A member that has never started is known only by its id.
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

func where(places []Place, is func(Place) bool) []Place {
	return slices.DeleteFunc(slices.Clone(places), func(p Place) bool { return !is(p) })
}

func (c change) forward() string {
	added, removed := where(c.Arrivals, func(a Place) bool { return !a.IsKept }), where(c.Departures, func(d Place) bool { return d.ID != 0 })
	switch {
	case c.IsTarget:
		return c.words(advice.Change{Verb: "apply --target FILE"}, slices.Concat(removed, added))
	case len(added) == 0 && len(c.Departures) > 0:
		return c.line("remove", c.Departures...)
	case len(added) == 0:
		return c.line("add", c.Arrivals...)
	case len(added) == 1 && len(removed) == 1:
		return c.adding("replace", added, removed[0], added[0])
	case slices.ContainsFunc(removed, c.isMember):
		return repeatLine
	}
	return c.adding("add", added, added...)
}

// adding is [change.line] with the peer URLs that the user has typed in place of a host.
func (c change) adding(verb string, added []Place, places ...Place) string {
	line := advice.Change{Verb: verb, Names: c.names(places)}
	if len(added) == 1 && added[0].Destination.Host == "" {
		line.PeerURLs = added[0].PeerURLs
	}
	return c.words(line, places)
}

// back removes the new members, unless they have taken the place of others. Any change keeps the members that it does not remove.
func (c change) back() string {
	remaining, hasRemoved := where(c.Departures, c.isMember), slices.ContainsFunc(c.Departures, c.wasRemoved)
	added := where(c.Arrivals, func(a Place) bool {
		isOnOldHost := slices.ContainsFunc(remaining, func(d Place) bool { return slices.Equal(d.PeerURLs, a.PeerURLs) })
		votes := slices.ContainsFunc(c.members, func(m membership.Listed) bool { return !m.Learner && slices.Equal(m.PeerURLs, a.PeerURLs) })
		hasReplaced := hasRemoved && votes
		return !a.IsKept && !isOnOldHost && !hasReplaced
	})
	switch {
	case len(added) > 0:
		return c.line("remove", added...)
	case len(remaining) > 0:
		for i := range remaining {
			remaining[i].IsGone = false
		}
		return c.line("add", remaining...)
	}
	return ""
}

func (c change) line(verb string, places ...Place) string { return c.adding(verb, nil, places...) }

// names has a removed member by its id, because its host may have a new member with the same name by now.
func (c change) names(places []Place) (names []string) {
	var login remote.Destination // of the original line, which the other hosts may need
	for _, p := range slices.Concat(places, c.Departures, c.Arrivals) {
		login.User, login.Port = cmp.Or(login.User, p.Destination.User), cmp.Or(login.Port, p.Destination.Port)
	}
	for _, p := range places {
		d := p.destination()
		if len(places) < len(c.Departures)+len(c.Arrivals) {
			d.User, d.Port = cmp.Or(d.User, login.User), cmp.Or(d.Port, login.Port)
		}
		if c.wasRemoved(p) {
			d.Host = p.ID.String()
		}
		names = append(names, d.String())
	}
	return names
}

// words completes a line with the flags of its places, and those of the original line.
func (c change) words(line advice.Change, places []Place) string {
	layout := advice.OfHost(slices.ContainsFunc(places, func(p Place) bool { return p.IsNode }))
	for _, p := range where(places, func(p Place) bool { return p.IsGone }) {
		line.Gone = append(line.Gone, p.Address())
	}
	words := "run: " + layout.Line(line)
	for _, host := range c.Unconfirmed {
		words += " --unconfirmed=" + text.Quote(host)
	}
	if c.SkipsApiservers {
		words += " --apiservers=none"
	}
	return words
}
