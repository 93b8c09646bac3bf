package recovery

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore/runbook"
)

// renew renews the certificates of kubeadm. Not all programs read them again while they run.
func renew(h *Host) string {
	commands := []string{"kubeadm certs renew all"}
	if h.lacksKubelet() {
		old := host.KubeletKubeconfig // kubeadm keeps a file that exists
		commands = append(commands, runbook.KubeadmConfig("--node-only"), "[ ! -e "+old+" ] || mv -f "+old+" "+old+".old", phase("kubeconfig kubelet"), "systemctl restart kubelet")
	}
	restart := ""
	if h.Etcd.Enabled {
		restart += " etcd"
	}
	if h.APIServer.Enabled {
		restart += " apiserver"
	}
	if restart != "" {
		commands = append(commands, "etcdha host restart"+restart)
	}
	return typed(commands...)
}

// rotate returns the commands that replace the embedded certificate in kubelet's kubeconfig with the path of its rotating certificate.
func rotate(*Host) string {
	return typed(runbook.KubeadmConfig("--node-only"), phase("kubelet-finalize all"))
}

// lacksKubelet reports whether kubelet cannot start, because its certificate ended while the host was off.
func (h *Host) lacksKubelet() bool {
	return slices.ContainsFunc(h.Expired, func(file string) bool { return strings.Contains(file, "kubelet") })
}
