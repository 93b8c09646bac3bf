package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Configured identifies the cluster that an etcdha configuration file describes. It is used if etcdha found that file by
// itself, without the user naming it. The hosts being recovered may then belong to a different cluster, and must in that
// case not receive the keys and the password in the file.
type Configured struct {
	File      string
	IsHere    bool     // false if the local host runs the etcd of another cluster
	Endpoints []string // the members' endpoints, except on loopback
	EtcdCAs   []string // fingerprints of the CAs' public keys

	// Cluster is the cluster ID in the newest backup. It is read only if nothing else identifies the cluster.
	Cluster uint64
}

// Withheld returns the message that explains why a host was not given the store settings.
func (c *Configured) Withheld() string {
	return fmt.Sprintf("cannot confirm that the hosts belong to the cluster configured in %s; if they do, pass --config %[1]s", c.File)
}

// HostsOf returns the hosts that belong to the configured cluster. It relies on addresses, because two clusters can have the same
// IDs and the same CA. The callback reports whether a host is already known to belong to that cluster.
func (v *View) HostsOf(c *Configured, isKnown func(*Host) bool) []*Host {
	endpoints := dbfile.Member{ClientURLs: c.Endpoints}
	known := v.where(func(h *Host) bool {
		isAtEndpoint := h.runs(endpoints) || lists(h.knownMembers(), endpoints)
		hasID := c.Cluster != 0 && h.state() != nil && h.state().Cluster == c.Cluster
		return isKnown(h) || isAtEndpoint || hasID
	})
	if v.checkHosts() != nil {
		return known
	}

	isOwn := func(h *Host) bool {
		isPeer := slices.ContainsFunc(known, func(k *Host) bool { return k == h || k.listsPeer(h) || h.listsPeer(k) })
		return isPeer || slices.ContainsFunc(v.ownBackup().Members, h.runs)
	}
	if slices.ContainsFunc(v.Hosts, func(h *Host) bool { return !isOwn(h) && c.seemsForeign(h) }) {
		return v.where(isOwn)
	}
	return v.Hosts
}

// seemsForeign reports whether a host shows signs of belonging to another cluster. It is meant for a host that is not
// already known to belong to the cluster c.
func (c *Configured) seemsForeign(h *Host) bool {
	if s := h.state(); s != nil && !s.Empty {
		return true
	}
	if len(h.EtcdCAs) > 0 && len(c.EtcdCAs) > 0 {
		return differ(h.EtcdCAs, c.EtcdCAs)
	}
	return h.isSetUp() && len(c.Endpoints) > 0
}

// listsPeer reports whether the data or the settings of h name a member that runs on the other host.
func (h *Host) listsPeer(other *Host) bool {
	return slices.ContainsFunc(h.knownMembers(), func(m dbfile.Member) bool {
		return other.runs(m) && !slices.ContainsFunc(addressesOf(m), ipaddress.IsLoopback)
	})
}
