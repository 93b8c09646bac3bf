package recovery

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file handles hosts whose IP address has changed.
//
// etcd cannot change peer URLs without a quorum, so a data directory is unusable if it lists its own member at an old address. If
// a minority of the members has moved, these members join again. If a majority has moved, the cluster is restored from a snapshot
// that is salvaged from the data directories. The [Roster] keeps the old addresses, which the rewritten settings no longer show.

// findMoves records the changed addresses in v.Moves, and updates the reports of the moved hosts to their new addresses.
func (v *View) findMoves() {
	v.Moves = make(provision.Moves)
	recordMove := func(h *Host, from, to string) {
		isLost := net.ParseIP(from).IsGlobalUnicast() && !slices.Contains(h.Addresses, from)
		if isLost && slices.Contains(h.Addresses, to) {
			v.Moves[from] = to
		}
	}

	for _, h := range v.Hosts {
		maps.Copy(v.Moves, cmp.Or(h.Roster, new(Roster)).Moves)
		for _, m := range v.Target {
			if h.Etcd.Serving != nil {
				break
			}

			to := first(etcdclient.Hosts(m.PeerURLs...))
			recordMove(h, first(etcdclient.Hosts(h.Etcd.PeerURLs...)), to)
			// Also look for the old address in the host's etcd data, because the host's settings may already have the new
			// address.
			recordMove(h, first(etcdclient.Hosts(h.Etcd.Data.ownPeerURLs()...)), to)
		}
	}

	// Hosts that run only a kube-apiserver may have moved, too.
	for _, h := range v.where(func(h *Host) bool { return h.Named && h.Etcd.Service == "" && !h.APIServer.Ready }) {
		isShared := len(v.where(func(other *Host) bool { return other.APIServer.Address == h.APIServer.Address })) > 1
		// Skip an address that several kube-apiservers advertise. It belongs to a load balancer, not to this host.
		if len(v.Moves) > 0 && !isShared {
			recordMove(h, h.APIServer.Address, first(h.Aliases))
		}
	}

	for from, to := range v.Moves {
		for _, h := range v.where(func(h *Host) bool { return slices.Contains(h.Addresses, to) }) {
			v.moveHost(h, from)
		}
	}
}

// moveHost updates the report of a host that has moved away from the given address.
func (v *View) moveHost(h *Host, from string) {
	e := &h.Etcd
	h.hasMoved = true
	h.Aliases = append(slices.Clip(h.Aliases), from)

	// If etcd's settings still have the old address, the host reports that etcd cannot listen there. That error does not
	// apply to the new address, so clear it.
	if v.isOldURL(e.PeerURLs...) {
		e.AddressErr = nil
	}

	// Report only the expired certificates as faulty. Certificates with other faults will be reissued for the new address
	// anyway.
	h.Certificates = filter(h.Certificates, func(c Certificate) bool { return c.Expired })
	e.PeerURLs = v.Moves.ApplyAll(e.PeerURLs)
	e.ClientURLs = v.Moves.ApplyAll(e.ClientURLs)

	if e.Data != nil {
		e.Data = new(*e.Data)
		e.Data.Displaced = v.isOldURL(e.Data.ownPeerURLs()...)
	}
}

// ownPeerURLs returns the peer URLs that the data lists for its own member. d may be nil.
func (d *Data) ownPeerURLs() []string {
	return first(filter(cmp.Or(d, new(Data)).Members, func(m dbfile.Member) bool { return m.ID == d.Member })).PeerURLs
}

// checkNoOriginal returns an error if etcd still answers at an old address. The hosts may be clones of running members.
func (v *View) checkNoOriginal() error {
	for _, h := range v.Hosts {
		for url, link := range h.Links {
			isOther := link.Cluster != 0 && link.Cluster != v.source().state.Cluster
			if v.isOldURL(url) && !isOther && (&Unreachable{link: link}).runsEtcd() {
				return fail.WithHint(fail.Unsafef("an etcd still answers at the old address %s: a restore would make a second cluster", url),
					"if these hosts are copies, first turn off the originals")
			}
		}
	}
	return nil
}

// isOldURL reports whether any of the URLs contains the former address of a moved host.
func (v *View) isOldURL(urls ...string) bool { return !slices.Equal(urls, v.Moves.ApplyAll(urls)) }

// checkMoves returns an error for address changes that cannot be applied by replacing text in the settings.
func (v *View) checkMoves() error {
	const hint = "give the hosts their old addresses again, or see docs/recover.md#new-addresses"
	for from, to := range v.Moves {
		if newOwners := v.where(func(h *Host) bool { return slices.Contains(h.Addresses, from) }); len(newOwners) > 0 {
			return fail.WithHint(fail.Unsafef("%s has taken the old address of another member, %s", names(newOwners), from), hint)
		}
		if strings.Contains(from, ":") != strings.Contains(to, ":") {
			return fail.WithHint(fail.Unsafef("cannot change %s to an address of another family, %s", from, to), hint)
		}
	}

	for _, h := range v.where(func(h *Host) bool { return h.hasMoved && h.Etcd.Service != "" }) {
		if m := v.targetOf(h); m != nil && !intersect(m.PeerURLs, h.Etcd.PeerURLs) {
			return fail.WithHint(fail.Usagef("--target has %s for %s, but only the address can change", first(m.PeerURLs), h.Name),
				"write %s", first(h.Etcd.PeerURLs))
		}
	}

	if with := v.where(func(h *Host) bool { return h.hasMoved && h.Events != nil }); len(with) > 0 {
		return fail.WithHint(fail.Unsafef("cannot change the address of the second etcd on %s", names(with)), hint)
	}
	return nil
}

// readdress returns the step that writes the new addresses into the files of the stopped hosts, or nil if no such step is
// needed. Every run of the recovery command performs this step once. It does so even if an earlier run began the step,
// because that run may have been interrupted halfway.
func (v *View) readdress(on []*Host) *Step {
	if len(v.Moves) == 0 || v.hasDone(Readdress) {
		return nil
	}
	return newStep(Readdress, on, always(provision.Readdress.Command()))
}
