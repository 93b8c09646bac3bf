package rollout

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
)

// Add returns the goal that each host has a voter. With peerURLs, the only argument is the name of the member at these URLs.
func (r *Rollout) Add(ctx context.Context, arguments, peerURLs []string) (membership.Goal, error) {
	var goals []membership.Goal
	for _, argument := range arguments {
		name, urls, err := r.newcomer(ctx, argument, peerURLs)
		if err != nil {
			return nil, err
		}
		goals = append(goals, membership.Add(name, urls, true))
	}
	return membership.All(goals...), nil
}

// Remove returns the goal that some members are removed, the dead ones first.
func (r *Rollout) Remove(arguments []string) membership.Goal {
	var goals []membership.Goal
	for _, argument := range arguments {
		name, isRemoved := r.leaver(argument)
		switch m, err := r.seen.Named(name); {
		case isRemoved:
		case err == nil && m.Status == nil:
			goals = slices.Insert(goals, 0, membership.Remove(name))
		default:
			goals = append(goals, membership.Remove(name))
		}
	}
	return membership.All(goals...)
}

// Replace returns the goal that the member on a new host takes the place of an old one.
func (r *Rollout) Replace(ctx context.Context, old, new string, peerURLs []string) (membership.Goal, error) {
	old, _ = r.leaver(old)
	name, urls, err := r.newcomer(ctx, new, peerURLs)
	return membership.Replace(old, name, urls), err
}

// Reach returns the goal that the cluster has the members of a target.
func (r *Rollout) Reach(t membership.Target) membership.Goal {
	for _, m := range t.Members {
		r.setDestination(m.Name, m.SSH)
	}
	return membership.Reach(t)
}

// setDestination says how ssh reaches the host of a member.
func (r *Rollout) setDestination(name, destination string) {
	r.typed[name] = destination
	r.user = cmp.Or(r.user, remote.ParseDestination(destination).User)
}

// newcomer returns the name and the peer URLs of the member for [USER@]HOST[:PORT]. With peerURLs, the argument is the name
// of the member, and they have its host.
func (r *Rollout) newcomer(ctx context.Context, argument string, peerURLs []string) (name string, _ []string, _ error) {
	d := remote.ParseDestination(argument)
	r.user = cmp.Or(r.user, d.User)
	if len(peerURLs) > 0 {
		return d.Host, peerURLs, nil
	}
	h, err := r.reach(ctx, d.Host, argument)
	if err != nil {
		return "", nil, err
	}
	name, peerURLs = d.Host, h.PeerURLs
	if net.ParseIP(name) != nil || r.WholeNodes {
		name = h.NodeName
	}
	if own := etcdflags.Values(h.Etcd.Flags, "initial-advertise-peer-urls"); len(own) > 0 && !etcdclient.OnLoopback(own[0]) {
		name, peerURLs = cmp.Or(h.setting("name"), name), own
	}
	if len(peerURLs) == 0 {
		return "", nil, fail.WithHint(fmt.Errorf("%s has no route to the members", d.Host), "check its network, or give --peer-urls")
	}
	r.setDestination(name, argument)
	return name, peerURLs, nil
}

// leaver returns the member for [USER@]NAME[:PORT], where NAME can also be an id, or the host of a peer URL. isRemoved means
// that an interrupted change has removed it.
func (r *Rollout) leaver(argument string) (name string, isRemoved bool) {
	name = remote.ParseDestination(argument).Host
	r.user = cmp.Or(r.user, remote.ParseDestination(argument).User)
	m, err := r.seen.Named(name)
	for _, other := range r.seen.Listed() {
		if err != nil && slices.Contains(etcdclient.Hosts(other.PeerURLs...), name) {
			m, name = other, other.Label()
		}
	}
	for _, a := range r.journal.Arrivals { // a member has no name until its etcd has started
		if m == nil && a.Name == name {
			m = r.memberAt(a.PeerURLs)
			name = m.ID.String()
		}
	}
	if m == nil {
		return name, slices.ContainsFunc(r.journal.Departures, func(d *departure) bool { return slices.Contains(d.names(), name) })
	}
	if argument != m.ID.String() {
		r.setDestination(m.Label(), argument)
	}
	return name, false
}
