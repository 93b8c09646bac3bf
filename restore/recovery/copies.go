package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// ignoreCopies hides data directories that were copied from another host, so that no member is counted twice toward quorum.
func (v *View) ignoreCopies() {
	for _, h := range v.where((*Host).mayHaveCopy) {
		d := h.Etcd.Data
		isBetter := func(other *Host) bool {
			o := other.Etcd.Data
			if other == h || o == nil || o.Member != d.Member {
				return false
			}
			return o.Cluster == d.Cluster && o.isSound() && o.Revision+o.Pending >= d.Revision
		}

		if slices.ContainsFunc(v.Hosts, isBetter) {
			h.Etcd.Data = nil
			h.hasCopy = true
		}
	}
}

// mayHaveCopy reports whether the host's etcd data may have been copied from another host. This is so if the host's etcd
// is not serving, and the data belongs to a member whose address is not one of this host's addresses.
func (h *Host) mayHaveCopy() bool {
	d := h.Etcd.Data
	if d == nil || d.Busy || h.Etcd.Serving != nil {
		return false
	}
	own := dbfile.Member{PeerURLs: d.ownPeerURLs()}
	return len(own.PeerURLs) > 0 && !h.runs(own) && !slices.ContainsFunc(own.PeerURLs, etcdclient.OnLoopback)
}
