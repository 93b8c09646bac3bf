package audit

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// The checks write their remedies for kubeadm, and for an etcd that was set up by hand. This file adapts them to other installers.

// Checks by what their remedies change.
var (
	changeMembers  = []string{"nodes-count", "etcd-voters", "etcd-quorum", "etcd-members", "etcd-servers", "upgrade-members"}
	changeSettings = []string{
		"etcd-space", "etcd-compaction", "etcd-settings", "etcd-tls", "etcd-listen", "etcd-certificate-names", "upgrade-flags",
		"election-enabled", "election-times", "election-margins", "encryption-at-rest", "settings-differ",
	}
	// ownRecovery are about commands that etcdha refuses where an installer runs etcd.
	ownRecovery = []string{"etcd-disk-loss", "recovery-tried"}
)

func (o *observation) isManaged() bool { return o.installer != nil && o.installer.RunsEtcd }

// adapt gives a result the remedies of the installer.
func (o *observation) adapt(r *Result) {
	i := o.installer
	if i == nil {
		return
	}
	if i.RunsEtcd && slices.Contains(ownRecovery, r.ID) {
		r.Verdict, r.Findings, r.Note = Skipped, nil, "not applicable, because "+i.Name+" starts and restores etcd: see "+i.Page
	}
	for k := range r.Findings {
		f := &r.Findings[k]
		if i.RunsEtcd {
			f.Remedy = i.Remedy("", f.Remedy)
		}
		switch {
		case strings.Contains(f.Remedy, i.Configure):
		case slices.Contains(changeSettings, r.ID):
			f.Remedy += "\n" + i.Configure
		case !slices.Contains(changeMembers, r.ID):
		case i.RunsEtcd:
			f.Remedy = i.MemberHint()
		default:
			f.Remedy += "\n" + i.Members
		}
	}
}

// renewal returns how to renew a certificate that a check has found. Kubespray leaves all but those of etcd to kubeadm.
func (o *observation) renewal(check, usual string) string {
	if o.isManaged() && check != "ca-certificates" || o.installer != nil && check == "etcd-certificates" {
		return o.installer.Renew
	}
	return usual
}

// remedies returns the hints of the installer for the reasons of the verdict.
func (o *observation) remedies() status.Remedies {
	var remedies status.Remedies
	if o.isManaged() {
		remedies.Recover = o.installer.RecoverHint()
	}
	return remedies
}

// adminConfig returns the kubeconfig that the installer of this host writes for administrators.
func adminConfig() string {
	if i := etcdflags.OfHost("/").Installer; i != nil && i.Kubeconfig != "" {
		return i.Kubeconfig
	}
	return kubeadmConfig
}

// isExternalAddress reports whether an address in default/kubernetes was put there by another program than the apiserver of this
// host. k0s does so with its externalAddress, which may be a virtual IP of all controllers.
func isExternalAddress(address string, processes []process) bool {
	return slices.ContainsFunc(processes, func(p process) bool {
		reconciler, _ := etcdflags.Value(p.args, "endpoint-reconciler-type")
		own, isSet := etcdflags.Value(p.args, "advertise-address")
		return reconciler == "none" && isSet && own != address
	})
}
