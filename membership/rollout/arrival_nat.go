package rollout

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// reachMember logs in to the host of a listed member.
func (r *Rollout) reachMember(ctx context.Context, m *membership.Member) (*machine, error) {
	return r.reach(ctx, remote.Target{Typed: r.destinations[m.Name], Address: addressOf(m.PeerURLs), Name: m.Name})
}

// addressBehindNAT returns the address by which the user has reached a new host h, if the host has it on no interface, and the members
// advertise such addresses too. Otherwise it returns "": the address then serves only for ssh, as a public address in a cloud does.
func (r *Rollout) addressBehindNAT(ctx context.Context, h *machine, typed string) string {
	// The members come before DNS, which the usual case must not wait for.
	if h.IsHere || slices.Contains(h.Addresses, typed) || !r.hasMembersBehindNAT(ctx) {
		return ""
	}

	addresses, _ := host.LookupHost(ctx, typed) // the name may be known only to ssh
	if len(addresses) == 0 || h.has(ctx, typed) {
		return ""
	}
	return addresses[0]
}

// hasMembersBehindNAT reports whether the first voter that answers advertises an address that is on no interface of its host.
func (r *Rollout) hasMembersBehindNAT(ctx context.Context) bool {
	members := r.seen.Listed()
	i := slices.IndexFunc(members, func(m *membership.Member) bool { return !m.Learner && m.Status != nil })
	if i < 0 || r.reachLocal(ctx) != nil {
		return false
	}

	other, err := r.reachMember(ctx, members[i]) // [Rollout.Check] reports a failed login
	return err == nil && other.isBehindNAT(ctx, addressOf(members[i].PeerURLs))
}

// reachConfiguredMember logs in at the address that h is set up for, if that address is on none of its interfaces. Behind NAT, the login
// leads to h, and adds the address to its aliases. On a clone, it leads to the original. [machine.hasOwnSetup] then tells them apart.
func (r *Rollout) reachConfiguredMember(ctx context.Context, h *machine) {
	m := r.seen.MemberAt(h.peerURLs())
	if m == nil || !h.Etcd.CanListen || h.hasOwnSetup(ctx) {
		return
	}

	if r.reachLocal(ctx) == nil {
		_, _ = r.reachMember(ctx, m) // [Rollout.Check] reports a failed login
	}
}
