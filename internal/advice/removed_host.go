package advice

import (
	"net"
	"slices"
)

// A RemovedHost still has the data of a member that its cluster has removed.
type RemovedHost struct {
	// Addresses are the IP addresses that the host has now. The one at which the members most likely reach it comes first.
	Addresses []string

	HasKubelet  bool // it has joined Kubernetes
	HasEtcdUnit bool // systemd starts its etcd
	UsesOwnEtcd bool // it has a kube-apiserver that uses no other etcd
}

// CleanUp returns the line that cleans the host up, or "" if no address identifies it.
//
// taken has the names and addresses of the current members. The line has none of them, because it would then remove that
// member. It never has the name of the host either, which may lead to a successor.
func (h RemovedHost) CleanUp(taken []string) string {
	// As in etcdha member remove, an etcd in a unit is external, even beside an apiserver. Its node stays.
	layout := OfHost(h.HasKubelet && h.UsesOwnEtcd && !h.HasEtcdUnit)

	for _, address := range h.Addresses {
		ip := net.ParseIP(address)
		isTaken := slices.ContainsFunc(taken, func(other string) bool { return ip.Equal(net.ParseIP(other)) })
		if ip.IsGlobalUnicast() && !isTaken {
			return layout.Remove(address)
		}
	}
	return ""
}
