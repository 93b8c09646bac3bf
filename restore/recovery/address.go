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

// etcd cannot change peer URLs without a quorum. So data that list their member at a lost address count as unusable: a minority joins
// anew, and a majority is salvaged. The roster keeps the old addresses after the settings have changed.

// findMoves sets the moves, and describes each host by its new address.
func (v *View) findMoves() {
	v.Moves = make(provision.Moves)
	note := func(h *Host, from, to string) {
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
			note(h, first(etcdclient.Hosts(h.Etcd.PeerURLs...)), to)
			note(h, first(etcdclient.Hosts(h.Etcd.Data.ownPeerURLs()...)), to) // the settings may have been edited already
		}
	}
	for _, h := range v.where(func(h *Host) bool { return h.Named && h.Etcd.Service == "" && !h.APIServer.Ready }) {
		isShared := len(v.where(func(other *Host) bool { return other.APIServer.Address == h.APIServer.Address })) > 1
		if len(v.Moves) > 0 && !isShared { // a shared address is that of a load balancer
			note(h, h.APIServer.Address, first(h.Aliases))
		}
	}
	for from, to := range v.Moves {
		for _, h := range v.where(func(h *Host) bool { return slices.Contains(h.Addresses, to) }) {
			v.moveHost(h, from)
		}
	}
}

func (v *View) moveHost(h *Host, from string) {
	e := &h.Etcd
	h.hasMoved, h.Aliases = true, append(slices.Clip(h.Aliases), from)
	if v.isOld(e.PeerURLs...) { // the fault was found with the old settings
		e.AddressErr = nil
	}
	h.Certificates = filter(h.Certificates, func(c Certificate) bool { return c.Expired }) // the others are signed again
	e.PeerURLs, e.ClientURLs = v.Moves.ApplyAll(e.PeerURLs), v.Moves.ApplyAll(e.ClientURLs)
	if e.Data != nil {
		e.Data = new(*e.Data)
		e.Data.Displaced = v.isOld(e.Data.ownPeerURLs()...)
	}
}

// ownPeerURLs returns the peer URLs that data list for their member. d may be nil.
func (d *Data) ownPeerURLs() []string {
	return first(filter(cmp.Or(d, new(Data)).Members, func(m dbfile.Member) bool { return m.ID == d.Member })).PeerURLs
}

// checkNoOriginal refuses hosts that are clones of members which still run.
func (v *View) checkNoOriginal() error {
	for _, h := range v.Hosts {
		for url, link := range h.Links {
			isOther := link.Cluster != 0 && link.Cluster != v.source().state.Cluster
			if v.isOld(url) && !isOther && (&Unreachable{link: link}).runsEtcd() {
				return fail.WithHint(fail.Unsafef("an etcd still answers at the old address %s: a restore would make a second cluster", url),
					"if these hosts are copies, first turn off the originals")
			}
		}
	}
	return nil
}

// isOld reports whether a URL has an address that its host has lost.
func (v *View) isOld(urls ...string) bool { return !slices.Equal(urls, v.Moves.ApplyAll(urls)) }

// checkMoves refuses the changes of addresses that a replacement of text cannot follow.
func (v *View) checkMoves() error {
	const hint = "give the hosts their old addresses again, or see docs/recover.md#new-addresses"
	for from, to := range v.Moves {
		if taker := v.where(func(h *Host) bool { return slices.Contains(h.Addresses, from) }); len(taker) > 0 {
			return fail.WithHint(fail.Unsafef("%s has taken the old address of another member, %s", names(taker), from), hint)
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

// readdress returns the step that gives stopped hosts the new addresses. Each call takes it once, since a kill can leave it half done.
func (v *View) readdress(on []*Host) *Step {
	if len(v.Moves) == 0 || v.hasDone(Readdress) {
		return nil
	}
	return newStep(Readdress, on, always(provision.Readdress.Command()))
}
