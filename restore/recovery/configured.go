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
	IsHere    bool     // the host on which recover was typed is of no other cluster
	Endpoints []string // of its members, without those on loopback
	EtcdCAs   []string // as in [Host]
}

// Withheld says why a host has not got the stores.
func (c *Configured) Withheld() string {
	return fmt.Sprintf("the hosts are not known to belong to the cluster in %s; if they do, give --config %[1]s", c.File)
}

// HostsOf returns the hosts of a configured cluster. Addresses decide, because two clusters can have the same ids and the same CA.
// isKnown reports whether a host is known to belong to it already.
func (v *View) HostsOf(c *Configured, isKnown func(*Host) bool) []*Host {
	endpoints := dbfile.Member{ClientURLs: c.Endpoints}
	known := v.where(func(h *Host) bool { return isKnown(h) || h.runs(endpoints) || lists(h.knownMembers(), endpoints) })
	if v.checkHosts() != nil {
		return known
	}
	isOwn := func(h *Host) bool {
		isPeer := slices.ContainsFunc(known, func(k *Host) bool { return k == h || k.knows(h) || h.knows(k) })
		return isPeer || slices.ContainsFunc(v.ownBackup().Members, h.runs)
	}
	// A new host, and one that has lost its data and has the CA of the cluster, show no other cluster.
	showsOther := func(h *Host) bool {
		hasOtherSetup := h.isSetUp() && !intersect(h.EtcdCAs, c.EtcdCAs)
		return !isOwn(h) && (h.state() != nil || hasOtherSetup)
	}
	if slices.ContainsFunc(v.Hosts, showsOther) {
		return v.where(isOwn)
	}
	return v.Hosts
}

// knows reports whether the data or the settings of a host name a member on another host.
func (h *Host) knows(other *Host) bool {
	return slices.ContainsFunc(h.knownMembers(), func(m dbfile.Member) bool {
		return other.runs(m) && !slices.ContainsFunc(addressesOf(m), etcdclient.IsLoopback)
	})
}
