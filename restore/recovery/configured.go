package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Configured identifies the cluster of a configuration that the user has not named. Its keys and its password must not reach the
// hosts of another cluster.
type Configured struct {
	File      string
	IsHere    bool     // the host on which recover was typed does not run another cluster's etcd
	Endpoints []string // of its members, without those on loopback
	EtcdCAs   []string // as in [Host]
	Cluster   uint64   // the id in its newest backup; read only if nothing else identifies it
}

// Withheld says why a host did not receive the stores.
func (c *Configured) Withheld() string {
	return fmt.Sprintf("cannot confirm that the hosts belong to the cluster configured in %s; if they do, pass --config %[1]s", c.File)
}

// HostsOf returns the hosts of a configured cluster. Addresses decide, because two clusters can have the same ids and the same CA.
// isKnown reports whether a host is known to belong to it already.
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
		isPeer := slices.ContainsFunc(known, func(k *Host) bool { return k == h || k.knows(h) || h.knows(k) })
		return isPeer || slices.ContainsFunc(v.ownBackup().Members, h.runs)
	}
	if slices.ContainsFunc(v.Hosts, func(h *Host) bool { return !isOwn(h) && c.seemsOther(h) }) {
		return v.where(isOwn)
	}
	return v.Hosts
}

// seemsOther reports whether a host that is not known to belong to the cluster shows a sign of another one.
func (c *Configured) seemsOther(h *Host) bool {
	if s := h.state(); s != nil && !s.Empty {
		return true
	}
	if len(h.EtcdCAs) > 0 && len(c.EtcdCAs) > 0 {
		return differ(h.EtcdCAs, c.EtcdCAs)
	}
	return h.isSetUp() && len(c.Endpoints) > 0
}

// knows reports whether the data or the settings of a host name a member on another host.
func (h *Host) knows(other *Host) bool {
	return slices.ContainsFunc(h.knownMembers(), func(m dbfile.Member) bool {
		return other.runs(m) && !slices.ContainsFunc(addressesOf(m), etcdclient.IsLoopback)
	})
}
