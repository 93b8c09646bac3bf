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

// CleanUp returns the command line that cleans up the host, or "" if no address identifies the host.
//
// The argument lists the names and addresses of the current members. The command line never identifies the host by one of
// these, because the command would then remove a current member. Nor does it use the host name, which may now resolve to
// a replacement host.
func (h RemovedHost) CleanUp(taken []string) string {
	// An etcd that runs as a systemd unit counts as external, even if the host also runs an apiserver. The Kubernetes node
	// is then not removed. etcdha member remove follows the same rule.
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
