package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/node/kubeadm"
)

// Service is the state of the daemon of etcdha on a host. It is "" if that is not known.
type Service string

// The states of a service.
const (
	ServiceMissing Service = "missing"
	ServiceStopped Service = "stopped"
	ServiceRuns    Service = "runs"
)

// Installation is what the configuration in a backup says about new backups. It has no secrets, and is empty without the recovery key.
type Installation struct {
	Recipients []string `json:"recipients,omitempty"`
	Files      []string `json:"files,omitempty"` // as in [Options.WithFiles]
	Signs      bool     `json:"signs,omitempty"`
}

// useInstallation completes the options of a recovery that has no configuration.
func (v *View) useInstallation() {
	if v.Backup == nil || v.Backup.Installation == nil || v.ConfigEncrypts {
		return
	}
	kept := v.Backup.Installation
	v.WithFiles = kept.Files
	if !v.CanEncrypt && len(kept.Recipients) > 0 {
		v.CanEncrypt, v.recipients = true, kept.Recipients
		v.LacksSignKey = v.LacksSignKey || kept.Signs && !v.CanSign
	}
}

// Services says where the daemon of etcdha is, and where it should be.
type Services struct {
	Running, Stopped, Missing []*Host
}

// AreComplete reports whether no service is known to be stopped or missing.
func (s Services) AreComplete() bool { return len(s.Stopped)+len(s.Missing) == 0 }

// Services judges the hosts that serve, in a view without a next step. If none has the service, it is missed only after a restore,
// or if a backup shows that there was one.
func (v *View) Services() Services {
	s := v.source()
	voters, apiServers := v.where(func(h *Host) bool { return h.votes(s.state) }), v.apiServers(&s)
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
	case slices.Contains(v.WithFiles, kubeadm.Word) && len(apiServers) > 0: // an external etcd lacks those files
		all.Missing = with(ServiceMissing, apiServers)
	default:
		all.Missing = with(ServiceMissing, voters)
	}
	return all
}
