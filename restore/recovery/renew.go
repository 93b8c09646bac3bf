package recovery

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/restore/runbook"
)

// renew renews the certificates of kubeadm. Not all programs read them again while they run.
func renew(h *Host) string {
	commands := []string{"kubeadm certs renew all"}
	if h.lacksKubelet() {
		commands = append(commands, "cd /etc/kubernetes && mv kubelet.conf kubelet.conf.old && kubeadm init phase kubeconfig kubelet", "systemctl restart kubelet")
	}
	etcd := h.book().Etcd
	if h.APIServer.Enabled {
		commands = append(commands, runbook.StopAPIServer...)
	}
	if h.Etcd.Enabled {
		commands = slices.Concat(commands, etcd.Stop, etcd.Start)
	}
	if h.APIServer.Enabled {
		commands = append(commands, runbook.StartAPIServer...)
	}
	return typed(commands...)
}

// lacksKubelet reports whether kubelet cannot start, because its certificate ended while the host was off.
func (h *Host) lacksKubelet() bool {
	return slices.ContainsFunc(h.Expired, func(file string) bool { return strings.Contains(file, "kubelet") })
}
