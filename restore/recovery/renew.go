package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/kubeadm"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership/host"
)

// canRenew reports whether the host has invalid certificates, and kubeadm can renew them all.
func (h *Host) canRenew() bool { return len(h.Certificates) > 0 && h.certificateErr() == nil }

// certificateErr returns an error for the first faulty certificate that kubeadm cannot renew, or nil.
func (h *Host) certificateErr() error {
	for _, c := range h.Certificates {
		canSign := h.Kubeadm.Authorities || h.Kubeadm.CA && !c.OfEtcd
		if !c.Expired || !canSign {
			return fail.WithHint(fail.Unsafef("the certificate %s %s", c.File, c.Fault),
				"check this host's clock; if it is correct, issue a new certificate for the host")
		}
	}
	return nil
}

// renew returns the commands that renew kubeadm's certificates. They end with a restart, because not all programs
// reload certificates while running.
func renew(h *Host) []remote.Command {
	commands := []remote.Command{command(kubeadm.RenewAll(h.Kubeadm.CertificatesDir)...)}
	if h.kubeletHasExpired() {
		commands = append(commands, kubeadmConfig("--node-only"))
		if h.Kubeadm.Kubelet { // kubeadm does not overwrite an existing kubeconfig
			commands = append(commands, command("mv", "-f", host.KubeletKubeconfig, host.KubeletKubeconfig+".old"))
		}
		commands = append(commands, phase("kubeconfig", "kubelet"), command("systemctl", "restart", "kubelet"))
	}

	var running []string
	if h.Etcd.Enabled && h.Kubeadm.Authorities {
		running = append(running, "etcd")
	}
	if h.APIServer.Enabled {
		running = append(running, "apiserver")
	}
	return append(commands, etcdha("host restart", append(running, "clients")...))
}

// rotate returns the commands that edit kubelet's kubeconfig. They replace the embedded client certificate with the path
// of the certificate file that kubelet renews automatically.
var rotate = always(kubeadmConfig("--node-only"), phase("kubelet-finalize", "all"))

// kubeletHasExpired reports whether kubelet cannot start because its certificate expired while the host was off.
func (h *Host) kubeletHasExpired() bool {
	return slices.ContainsFunc(h.Certificates, func(c Certificate) bool { return c.OfKubelet })
}
