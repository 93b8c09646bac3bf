package rollout

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// Add returns a goal that adds a voter on each host in arguments. If peerURLs is set, arguments must hold only the name
// of the new member.
func (r *Rollout) Add(ctx context.Context, arguments, peerURLs []string) (membership.Goal, error) {
	var goals []membership.Goal
	for _, argument := range arguments {
		d := r.Session.Parse(argument)
		isKept := func(other *departure) bool { return other.isCalled(d.Host) && r.seen.Member(other.ID) != nil }
		// If an interrupted command was removing this host's member, adding the host just cancels that removal. Do not log
		// in, because the host may be down.
		if i := slices.IndexFunc(r.journal.Departures, isKept); i >= 0 {
			r.destinations[r.journal.Departures[i].Name] = d
			continue
		}

		name, urls, err := r.resolveNewMember(ctx, d, peerURLs)
		if err != nil {
			return nil, err
		}
		goals = append(goals, membership.Add(name, urls, true))
	}
	return membership.All(goals...), nil
}

// Remove returns a goal that removes the named members, with dead members first. If a member has already been removed,
// its host or Node is cleaned up.
func (r *Rollout) Remove(ctx context.Context, arguments []string) membership.Goal {
	var goals []membership.Goal
	for _, argument := range arguments {
		name, isRemoved := r.resolveMember(argument)
		m, err := r.seen.Named(name)
		if !isRemoved && err != nil {
			isRemoved = r.findLeftover(ctx, argument)
		}

		switch {
		case isRemoved:
		case err == nil && m.Status == nil:
			goals = slices.Insert(goals, 0, membership.Remove(name))
		default:
			goals = append(goals, membership.Remove(name))
		}
	}
	return membership.All(goals...)
}

// unknownMember is a placeholder for the id of a removed member, if the id can no longer be read from its host.
const unknownMember quorum.ID = math.MaxUint64

// findLeftover reports whether argument names the host or Node of an already removed member. If so, it adds the host to
// the journal for cleanup.
func (r *Rollout) findLeftover(ctx context.Context, argument string) bool {
	typed := r.Session.Parse(argument)
	at := unfinished.Place{
		Name: typed.Host, PeerURLs: []string{"https://" + net.JoinHostPort(typed.Host, "2380")}, Destination: typed,
		IsNode: r.WholeNodes, ID: unknownMember,
	}

	var h *machine
	if !slices.Contains(r.Gone, typed.Host) {
		h, _ = r.reach(ctx, remote.Target{Typed: typed}) // [Rollout.Check] reports a failed login
	}

	switch {
	case h != nil && h.Etcd.Owner.Cluster == r.seen.ClusterID:
		at.ID = quorum.ID(h.Etcd.Owner.Member)

		// Use the member name from this host's settings only if no current member has that name. A replacement member may
		// have taken over this host's former name and address.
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
	if r.seen.Member(at.ID) != nil || r.seen.MemberAt(at.PeerURLs) != nil {
		return false
	}

	r.destinations[at.Name] = typed
	r.journal.Departures = append(r.journal.Departures, &departure{place: place{Place: at}})
	return true
}

// Replace returns a goal that replaces oldMember with a new member on newHost.
func (r *Rollout) Replace(ctx context.Context, oldMember, newHost string, peerURLs []string) (membership.Goal, error) {
	oldMember, _ = r.resolveMember(oldMember)
	name, urls, err := r.resolveNewMember(ctx, r.Session.Parse(newHost), peerURLs)
	return membership.Replace(oldMember, name, urls), err
}

// Reach returns a goal that makes the cluster's members match the target.
func (r *Rollout) Reach(t membership.Target) membership.Goal {
	for _, m := range t.Members {
		r.destinations[m.Name] = r.Session.Parse(m.SSH)
	}
	r.journal.IsTarget = true
	return membership.Reach(t)
}

// resolveNewMember returns the name and peer URLs for a new member on the host d. If peerURLs is set, d.Host is the
// member's name, and the URLs identify the host.
func (r *Rollout) resolveNewMember(ctx context.Context, d remote.Destination, peerURLs []string) (name string, _ []string, _ error) {
	if len(peerURLs) > 0 {
		r.destinations[d.Host] = remote.Destination{User: d.User, Port: d.Port}
		return d.Host, peerURLs, nil
	}

	h, err := r.reach(ctx, remote.Target{Typed: d})
	if err != nil {
		return "", nil, err
	}
	if err := r.checkNotLocal(h); err != nil {
		return "", nil, err
	}

	name = d.Host
	peerURLs = h.PeerURLs
	if net.ParseIP(name) != nil || r.WholeNodes {
		name = h.NodeName
	}
	if address := r.addressBehindNAT(ctx, h, d.Host); address != "" && len(peerURLs) > 0 {
		h.aliases = append(h.aliases, address)
		peerURLs = []string{provision.URLAt(peerURLs[0], address)}
	}
	if dnsName := r.nameLikeMembers(ctx, h, d.Host); dnsName != "" && len(peerURLs) > 0 {
		peerURLs = []string{provision.URLAt(peerURLs[0], dnsName)}
	}

	r.reachConfiguredMember(ctx, h)
	if h.hasOwnSetup(ctx) {
		name = cmp.Or(h.setting("name"), name)
		peerURLs = h.peerURLs()
	}
	if len(peerURLs) == 0 {
		return "", nil, fail.WithHint(fmt.Errorf("%s has no route to the members", d.Host), "check its network, or give --peer-urls")
	}

	r.destinations[name] = d
	return name, peerURLs, nil
}

// nameLikeMembers returns the DNS name for the URLs of a new member, if all members have only names in their URLs. It returns ""
// otherwise, or if no such name leads to the host. typed is the host as the user has given it. An IP address is used as it is.
func (r *Rollout) nameLikeMembers(ctx context.Context, h *machine, typed string) string {
	var names []string
	for _, m := range r.seen.Listed() {
		names = slices.Concat(names, etcdclient.Hosts(m.PeerURLs...), etcdclient.Hosts(withoutLoopback(m.ClientURLs)...))
	}
	isAddress := func(name string) bool { return net.ParseIP(name) != nil }
	if r.WholeNodes || len(names) == 0 || slices.ContainsFunc(append(names, typed), isAddress) {
		return ""
	}

	_, domain, _ := strings.Cut(names[0], ".")
	var candidates []string
	for _, name := range []string{typed, h.Name} {
		label, _, _ := strings.Cut(name, ".")
		candidates = append(candidates, strings.TrimSuffix(label+"."+domain, "."), name)
	}

	i := slices.IndexFunc(candidates, func(name string) bool { return h.has(ctx, name) })
	if i < 0 {
		return ""
	}
	return candidates[i]
}

// resolveMember returns the name of the member that argument refers to. argument has the form [USER@]NAME[:PORT], where
// NAME can also be a member id or the host of a peer URL. isRemoved means that an interrupted change has removed the
// member but has not cleaned up its host.
func (r *Rollout) resolveMember(argument string) (name string, isRemoved bool) {
	if strings.Contains(argument, "://") { // a URL of the member, and not a destination for ssh
		return argument, false
	}

	d := r.Session.Parse(argument)
	name = d.Host
	m, err := r.seen.Named(name)

	// Here the argument is a destination for ssh, so the DNS name of a member's host counts too.
	for _, other := range r.seen.Listed() {
		isOnHost := net.ParseIP(d.Host) == nil && slices.Contains(etcdclient.Hosts(other.PeerURLs...), d.Host)
		if err != nil && isOnHost {
			m = other
			name = other.Label()
		}
	}

	for _, a := range r.journal.Arrivals { // a member has no name until its etcd has started
		if m == nil && a.isCalled(d.Host) {
			m = r.seen.MemberAt(a.PeerURLs)
			name = m.ID.String()
		}
	}

	for _, other := range r.journal.Departures {
		if m == nil && other.isCalled(d.Host) {
			name = other.ID.String()
			if name == d.Host {
				d.Host = ""
			}
			r.destinations[other.Name] = d
			return name, r.seen.Member(other.ID) == nil
		}
	}

	if m != nil && argument != m.ID.String() {
		r.destinations[m.Label()] = d
	}
	return name, false
}
