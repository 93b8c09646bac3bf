package recovery

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Node describes a Kubernetes Node. For a worker, Addresses and Heard are not set.
type Node struct {
	Name      string    `json:"name"`
	Addresses []string  `json:"addresses"`
	IsWorker  bool      `json:"worker,omitempty"`
	Heard     time.Time `json:"heard"` // when its kubelet last renewed its lease
}

// DeadNodes returns the names of the control-plane Nodes that appear to be gone. A Node appears to be gone if all of these
// hold: its host was not reached or has left the cluster, it has no etcd member, and it has not renewed its lease since
// the given time.
func (v *View) DeadNodes(nodes []Node, since time.Time) (names []string) {
	members := v.source().state.Members
	hosts := v.where(func(h *Host) bool { return !v.IsRetired(h) })

	for _, n := range filter(nodes, func(n Node) bool { return !n.IsWorker }) {
		addresses := append([]string{n.Name}, n.Addresses...)
		isReached := slices.ContainsFunc(hosts, func(h *Host) bool { return slices.ContainsFunc(addresses, h.Is) })
		isMember := slices.ContainsFunc(members, func(m dbfile.Member) bool { return m.Name == n.Name || intersect(addresses, addressesOf(m)) })
		if !isReached && !isMember && n.Heard.Before(since) {
			names = append(names, n.Name)
		}
	}
	return names
}

// HasStaleClients reports whether the recovery has undone writes that Kubernetes clients may still have in their caches.
func (v *View) HasStaleClients() bool {
	isKubernetes := v.source().state.UID != "" || v.Backup != nil && v.Backup.IsKubernetes
	return v.Loss() != nil && isKubernetes
}
