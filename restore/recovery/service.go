package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// Service is the state of the etcdha daemon on a host, or "" if unknown.
type Service string

// The states of a service.
const (
	ServiceMissing Service = "missing"
	ServiceStopped Service = "stopped"
	ServiceRuns    Service = "runs"
)

// Installation holds the settings for new backups, taken from the configuration stored in a backup. It contains no
// secrets. It is empty if the recovery key is not available.
type Installation struct {
	Recipients []string `json:"recipients,omitempty"`
	Files      []string `json:"files,omitempty"` // the host files to back up
	Signs      bool     `json:"signs,omitempty"`
}

// useInstallation takes the settings for new backups from the old backup, unless the local configuration provides them.
func (v *View) useInstallation() {
	if v.Backup == nil || v.Backup.Installation == nil {
		return
	}

	kept := v.Backup.Installation
	if kept.Signs { // snapshot save finds the signing key in the same installation
		v.LacksSignKey = false
	}
	if v.ConfigEncrypts {
		return
	}

	v.WithFiles = kept.Files
	if !v.CanEncrypt && len(kept.Recipients) > 0 {
		v.CanEncrypt = true
		v.recipients = kept.Recipients
	}
}

// Services groups hosts by the state of their etcdha daemon.
type Services struct {
	Running, Stopped, Missing []*Host
}

// Services returns the state of the etcdha daemon on the hosts that run a voter or a kube-apiserver. Call it only when the
// recovery has no step left.
//
// If no host has the daemon, the user may never have installed it. Services then reports it as missing in only two cases:
// the recovery has restored the cluster, or a backup shows that the daemon was installed.
func (v *View) Services() Services {
	s := v.source()
	voters := v.where(func(h *Host) bool { return h.votes(s.state) })
	apiServers := v.apiServers(&s)
	with := func(state Service, hosts []*Host) []*Host {
		return filter(hosts, func(h *Host) bool { return h.Service == state })
	}

	serving := v.where(func(h *Host) bool { return slices.Contains(voters, h) || slices.Contains(apiServers, h) })
	all := Services{Running: with(ServiceRuns, serving), Stopped: with(ServiceStopped, serving)}

	installed := slices.Concat(all.Running, all.Stopped)
	wasInstalled := v.Backup != nil && (v.Backup.Installation != nil || v.hasRestored(&s))
	switch {
	case intersect(installed, voters):
		all.Missing = with(ServiceMissing, voters)
	case len(installed) > 0:
		all.Missing = with(ServiceMissing, apiServers)
	case !wasInstalled, v.hasFile():
	case slices.Contains(v.WithFiles, kubeadm.Word) && len(apiServers) > 0:
		// The backups include kubeadm's files, which external etcd hosts do not have. The daemon therefore belongs on the
		// kube-apiserver hosts.
		all.Missing = with(ServiceMissing, apiServers)
	default:
		all.Missing = with(ServiceMissing, voters)
	}
	return all
}
