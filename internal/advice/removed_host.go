package advice

import (
	"net"
	"slices"
)

// A Host describes how the host of a member is set up.
type Host struct {
	HasKubelet  bool // the host has joined Kubernetes
	HasEtcdUnit bool // a systemd unit starts etcd on the host
	UsesOwnEtcd bool // the host runs a kube-apiserver that uses only the local etcd
}

// IsNode reports whether the host's member is added and removed with the Kubernetes node. It is not if etcd runs as a systemd unit:
// such an etcd counts as external, even if the host also runs an apiserver. "etcdha member" follows the same rule.
func (h Host) IsNode() bool { return h.HasKubelet && h.UsesOwnEtcd && !h.HasEtcdUnit }

// A RemovedHost is a host that still stores the data of a removed member.
type RemovedHost struct {
	Host

	// Addresses are the current IP addresses of the host. The address that other members most likely use comes first.
	Addresses []string
}

// CleanUp returns the command line that cleans up the host. The command identifies the host by one of its IP addresses.
// CleanUp returns "" if no address is suitable.
//
// taken lists the names and addresses of the current members. CleanUp skips these addresses, because the command would
// otherwise remove a current member. It never uses the host name, which may now resolve to a replacement host.
func (h RemovedHost) CleanUp(taken []string) Command {
	for _, address := range h.Addresses {
		ip := net.ParseIP(address)
		isTaken := slices.ContainsFunc(taken, func(other string) bool { return ip.Equal(net.ParseIP(other)) })
		if ip.IsGlobalUnicast() && !isTaken {
			return OfHost(h.IsNode()).Remove(address)
		}
	}
	return ""
}
