package advice

import (
	"net"
	"slices"
)

// A RemovedHost is a host that still stores the data of a removed member.
type RemovedHost struct {
	// Addresses are the current IP addresses of the host. The address that other members most likely use comes first.
	Addresses []string

	HasKubelet  bool // the host has joined Kubernetes
	HasEtcdUnit bool // a systemd unit starts etcd on the host
	UsesOwnEtcd bool // the host runs a kube-apiserver that uses only the local etcd
}

// CleanUp returns the command line that cleans up the host. The command identifies the host by one of its IP addresses.
// CleanUp returns "" if no address is suitable.
//
// taken lists the names and addresses of the current members. CleanUp skips these addresses, because the command would
// otherwise remove a current member. It never uses the host name, which may now resolve to a replacement host.
func (h RemovedHost) CleanUp(taken []string) string {
	// Decide whether the command also removes the Kubernetes node. It does not if etcd runs as a systemd unit: such an
	// etcd counts as external, even if the host also runs an apiserver. "etcdha member remove" follows the same rule.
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
