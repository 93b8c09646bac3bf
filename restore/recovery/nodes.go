package recovery

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Node is the object that Kubernetes has for a host of the control plane.
type Node struct {
	Name      string    `json:"name"`
	Addresses []string  `json:"addresses"`
	Heard     time.Time `json:"heard"` // when its kubelet last renewed its lease
}

// DeadNodes returns the names of the Nodes whose hosts were not reached, have no member, and were not heard since a time.
func (v *View) DeadNodes(nodes []Node, since time.Time) (names []string) {
	members := v.source().state.Members
	for _, n := range nodes {
		addresses := append([]string{n.Name}, n.Addresses...)
		isReached := slices.ContainsFunc(v.Hosts, func(h *Host) bool { return slices.ContainsFunc(addresses, h.Is) })
		isMember := slices.ContainsFunc(members, func(m dbfile.Member) bool { return m.Name == n.Name || intersect(addresses, addressesOf(m)) })
		if !isReached && !isMember && n.Heard.Before(since) {
			names = append(names, n.Name)
		}
	}
	return names
}
