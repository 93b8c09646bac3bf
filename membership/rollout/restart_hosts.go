package rollout

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// This file decides which members restart, and on which host each of them runs.

// chooseMembers creates a task for each member to be restarted. It also locks the hosts of all other members. During an
// etcd alarm, no lock can be taken in etcd, so only these host locks keep a second command from running concurrently.
func (r *Restarts) chooseMembers(ctx context.Context, _ *Work) error {
	named, err := r.namedMembers()
	if err != nil {
		return err
	}

	isUnnamed := func(m *membership.Member) bool { return !slices.Contains(named, m.ID) }
	r.isPartial = len(named) > 0 && slices.ContainsFunc(r.seen.Listed(), isUnnamed)

	for _, m := range r.seen.Listed() {
		h, err := r.hostOfMember(ctx, m)
		isImplied := len(named) == 0 && (h != nil || !r.OnlyHere)
		switch {
		case remote.IsLockedOut(err):
			return err
		case !isImplied && !slices.Contains(named, m.ID):
			continue
		case err != nil:
			return err
		}

		if err := r.checkRestartable(ctx, h, m); err != nil {
			return err
		}
		r.tasks = append(r.tasks, &hostTask{host: h, member: m.Listed, change: provision.Change{
			Member: r.owner(m.ID), Settings: r.Settings, Upgrades: r.upgrades(), Image: r.Image,
		}})
	}

	if len(r.tasks) == 0 {
		return errNotLocal
	}
	return nil
}

// namedMembers returns the IDs of the members that the user has named.
func (r *Restarts) namedMembers() ([]quorum.ID, error) {
	var named []quorum.ID
	for _, argument := range r.Members {
		name, _ := r.resolveMember(argument)
		m, err := r.seen.Named(name)
		if err != nil {
			return nil, err
		}
		named = append(named, m.ID)
	}
	return named, nil
}

// checkRestartable returns an error if etcdha cannot restart a member on its host. It can restart only the member that the
// host's main etcd unit or manifest starts.
func (r *Restarts) checkRestartable(ctx context.Context, h *machine, m *membership.Member) error {
	if h.Etcd.Unmanageable != nil {
		return fail.ReplaceHint(fail.As(fail.ErrUnsafe, fmt.Errorf("%s: %w", h, h.Etcd.Unmanageable.Err())), "%s",
			h.Etcd.ConfigureAdvice().Or(fail.Hint(h.Etcd.Unmanageable.Err())))
	}
	if h.Etcd.Owner == r.owner(m.ID) {
		return nil
	}

	if _, err := provision.CheckUnit.On(ctx, h, r.owner(m.ID)); err != nil {
		return err
	}
	return fail.WithHint(fail.Unsafef("the main unit or manifest of etcd on %s does not lead to the data of %s", h, m.Label()),
		"check its --data-dir; if the data is lost, %s", installer.Recover)
}

// hostOfMember returns the host of a member. It tries the client URLs after the peer URLs, because the restart may be
// meant to fix a wrong peer URL.
func (r *Restarts) hostOfMember(ctx context.Context, m *membership.Member) (h *machine, err error) {
	if r.local != nil && r.local.Etcd.Owner == r.owner(m.ID) {
		return r.local, nil
	}

	addresses := slices.Compact(etcdclient.Hosts(slices.Concat(m.PeerURLs, m.ClientURLs)...))
	addresses = slices.DeleteFunc(addresses, ipaddress.IsLoopback)
	if len(addresses) == 0 {
		return r.hostOfLocalMember(m)
	}

	for _, address := range addresses {
		h, err = r.hostOf(ctx, address, m.Name)
		if err == nil || remote.IsLockedOut(err) {
			return h, err
		}
	}
	return nil, err
}

// hostOfLocalMember returns the host of a member that has only loopback addresses. Such a member must be on the local
// host. A host can run several etcd instances, but etcdha restarts only the main one. So hostOfLocalMember returns an
// error if the local host's main etcd is another member of the same cluster.
func (r *Restarts) hostOfLocalMember(m *membership.Member) (*machine, error) {
	switch {
	case r.local == nil:
		return nil, fail.WithHint(fail.Usagef("%s has only loopback addresses, so ssh cannot reach it", m.Label()),
			"run the command as root on its host")
	case r.local.Etcd.Owner.Cluster == r.seen.ClusterID:
		return nil, fail.WithHint(fail.Usagef("%s is not the main etcd of this host", m.Label()), "restart it by hand")
	}
	return r.local, nil
}

// hostOf returns the host that has the given address, and logs in to it if necessary.
func (r *Restarts) hostOf(ctx context.Context, address, name string) (*machine, error) {
	isLoopback := ipaddress.IsLoopback(address)
	switch {
	case r.local != nil && (isLoopback || r.local.has(ctx, address)):
		return r.local, nil
	case r.OnlyHere, isLoopback:
		return nil, errNotLocal
	}
	return r.reach(ctx, remote.Target{Typed: r.destinations[name], Address: address, Name: name})
}

var errNotLocal = fail.WithHint(fail.Usagef("the member does not run on this host, or this is not root"),
	"run the command as root on the host of the member, or add --ssh")
