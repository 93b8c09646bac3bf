package rollout

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// Add returns the goal that each host has a voter. With peerURLs, the only argument is the name of the member at these URLs.
func (r *Rollout) Add(ctx context.Context, arguments, peerURLs []string) (membership.Goal, error) {
	var goals []membership.Goal
	for _, argument := range arguments {
		d := r.Session.Parse(argument)
		isKept := func(other *departure) bool { return other.isCalled(d.Host) && r.seen.Member(other.ID) != nil }
		if i := slices.IndexFunc(r.journal.Departures, isKept); i >= 0 { // its host may be down
			r.typed[r.journal.Departures[i].Name] = d
			continue
		}
		name, urls, err := r.newcomer(ctx, d, peerURLs)
		if err != nil {
			return nil, err
		}
		goals = append(goals, membership.Add(name, urls, true))
	}
	return membership.All(goals...), nil
}

// Remove returns the goal that some members are removed, the dead ones first. A host or a Node that has outlived its member is cleaned up.
func (r *Rollout) Remove(ctx context.Context, arguments []string) membership.Goal {
	var goals []membership.Goal
	for _, argument := range arguments {
		name, isRemoved := r.leaver(argument)
		switch m, err := r.seen.Named(name); {
		case isRemoved, err != nil && r.findLeftover(ctx, argument):
		case err == nil && m.Status == nil:
			goals = slices.Insert(goals, 0, membership.Remove(name))
		default:
			goals = append(goals, membership.Remove(name))
		}
	}
	return membership.All(goals...)
}

// unknownMember stands for the member of a Node whose host no longer tells its id.
const unknownMember quorum.ID = math.MaxUint64

// findLeftover reports whether an argument names the host or the Node of a member that was removed, and notes its departure.
func (r *Rollout) findLeftover(ctx context.Context, argument string) bool {
	typed := r.Session.Parse(argument)
	at := unfinished.Place{
		Name: typed.Host, PeerURLs: []string{"https://" + net.JoinHostPort(typed.Host, "2380")}, Destination: typed,
		IsNode: r.WholeNodes, ID: unknownMember,
	}
	var h *machine
	if !slices.Contains(r.Gone, typed.Host) {
		h, _ = r.reach(ctx, remote.Target{Typed: typed}) // Check reports a failure
	}
	switch {
	case h != nil && h.Etcd.Owner.Cluster == r.seen.ClusterID:
		at.ID = quorum.ID(h.Etcd.Owner.Member)

		// A successor may have taken over the name and the address that the host had.
		if _, err := r.seen.Named(h.setting("name")); err != nil {
			at.Name = cmp.Or(h.setting("name"), at.Name)
		}
		if h.hasOwnSetup(ctx) {
			at.PeerURLs = h.peerURLs()
		} else if len(h.PeerURLs) > 0 {
			at.PeerURLs = h.PeerURLs
		}
	case !r.WholeNodes || !r.seen.HasStackedPod(typed.Host):
		return false
	}
	if r.seen.Member(at.ID) != nil || r.memberAt(at.PeerURLs) != nil {
		return false
	}
	r.typed[at.Name] = typed
	r.journal.Departures = append(r.journal.Departures, &departure{place: place{Place: at}})
	return true
}

// Replace returns the goal that the member on a new host takes the place of an old one.
func (r *Rollout) Replace(ctx context.Context, old, new string, peerURLs []string) (membership.Goal, error) {
	old, _ = r.leaver(old)
	name, urls, err := r.newcomer(ctx, r.Session.Parse(new), peerURLs)
	return membership.Replace(old, name, urls), err
}

// Reach returns the goal that the cluster has the members of a target.
func (r *Rollout) Reach(t membership.Target) membership.Goal {
	for _, m := range t.Members {
		r.typed[m.Name] = r.Session.Parse(m.SSH)
	}
	r.journal.IsTarget = true
	return membership.Reach(t)
}

// newcomer returns the name and the peer URLs of the member on a host. With peerURLs, d has the name of the member, and they have its host.
func (r *Rollout) newcomer(ctx context.Context, d remote.Destination, peerURLs []string) (name string, _ []string, _ error) {
	if len(peerURLs) > 0 {
		r.typed[d.Host] = remote.Destination{User: d.User, Port: d.Port}
		return d.Host, peerURLs, nil
	}
	h, err := r.reach(ctx, remote.Target{Typed: d})
	if err != nil {
		return "", nil, err
	}
	if err := r.checkNotLocal(h); err != nil {
		return "", nil, err
	}
	name, peerURLs = d.Host, h.PeerURLs
	if net.ParseIP(name) != nil || r.WholeNodes {
		name = h.NodeName
	}
	if h.hasOwnSetup(ctx) {
		name = cmp.Or(h.setting("name"), name)
		peerURLs = h.peerURLs()
	}
	if len(peerURLs) == 0 {
		return "", nil, fail.WithHint(fmt.Errorf("%s has no route to the members", d.Host), "check its network, or give --peer-urls")
	}
	r.typed[name] = d
	return name, peerURLs, nil
}

// leaver returns the member for [USER@]NAME[:PORT], where NAME can also be an id, or the host of a peer URL. isRemoved means
// that only its host is left from an interrupted change.
func (r *Rollout) leaver(argument string) (name string, isRemoved bool) {
	d := r.Session.Parse(argument)
	name = d.Host
	m, err := r.seen.Named(name)
	for _, other := range r.seen.Listed() {
		if err != nil && slices.Contains(etcdclient.Hosts(other.PeerURLs...), d.Host) {
			m, name = other, other.Label()
		}
	}
	for _, a := range r.journal.Arrivals { // a member has no name until its etcd has started
		if m == nil && a.isCalled(d.Host) {
			m = r.memberAt(a.PeerURLs)
			name = m.ID.String()
		}
	}
	for _, other := range r.journal.Departures {
		if m == nil && other.isCalled(d.Host) {
			if name = other.ID.String(); name == d.Host {
				d.Host = ""
			}
			r.typed[other.Name] = d
			return name, r.seen.Member(other.ID) == nil
		}
	}
	if m != nil && argument != m.ID.String() {
		r.typed[m.Label()] = d
	}
	return name, false
}
