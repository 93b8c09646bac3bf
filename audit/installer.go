package audit

import (
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/status"
)

// The checks write their remedies for kubeadm, and for an etcd that was set up by hand. This file adapts them to other installers.

// Ids of checks, grouped by what their remedies change.
var (
	changeMembers  = []string{"nodes-count", "etcd-voters", "etcd-quorum", "etcd-members", "etcd-servers", "upgrade-members"}
	changeSettings = []string{
		"etcd-compaction", "election-enabled", "election-times", "election-margins", "encryption-at-rest", "settings-differ",
	}

	// restartEtcd lists the checks whose suggested fix is to restart etcd with different settings. The restart command
	// comes from [observation.commands].
	restartEtcd = []string{"etcd-space", "etcd-settings", "etcd-tls", "etcd-listen", "etcd-certificate-names", "upgrade-flags"}

	// unmanagedOnly lists the checks that do not apply if an installer runs etcd, because etcdha then refuses the
	// commands in their remedies.
	unmanagedOnly = []string{"etcd-disk-loss", "recovery-tried"}
)

func (o *observation) isManaged() bool { return o.installer != nil && o.installer.RunsEtcd }

// commands returns the commands that restart and repair etcd in this cluster.
func (o *observation) commands() installer.Commands {
	if _, isUnseen := o.missing[kubernetes]; isUnseen {
		return o.installer.Commands()
	}
	return o.installer.Commands().ForKubernetes()
}

// adapt adjusts a result and its remedies to the installer of this host.
func (o *observation) adapt(r *Result) {
	i := o.installer
	if i == nil {
		return
	}

	if i.RunsEtcd && slices.Contains(unmanagedOnly, r.ID) {
		r.Verdict = Skipped
		r.Findings = nil
		r.Note = advice.Hintf("not applicable, because %s starts and restores etcd: see %s", i.Name, i.Page)
	}

	for k := range r.Findings {
		f := &r.Findings[k]
		switch {
		case slices.Contains(changeSettings, r.ID), slices.Contains(restartEtcd, r.ID) && !i.RunsEtcd:
			f.Remedy = advice.Hintf("%s\n%s", f.Remedy, i.Configure)
		case !slices.Contains(changeMembers, r.ID):
		case !i.RunsEtcd:
			f.Remedy = advice.Hintf("%s\n%s", f.Remedy, i.Members)
		case r.ID != "etcd-members": // package membership already adapts the remedies of etcd-members
			f.Remedy = i.MemberHint()
		}
	}
}

// renewal returns instructions for renewing a certificate that is not a CA. Normally, it returns defaultAdvice. If a
// Kubernetes installer manages etcd, that installer renews all such certificates, so renewal returns the instructions for
// that installer.
func (o *observation) renewal(defaultAdvice advice.Hint) advice.Hint {
	if o.isManaged() {
		return o.commands().Renewal()
	}
	return defaultAdvice
}

// remedies returns the installer-specific hints that package status uses in its messages.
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

// isExternalAddress reports whether an address in the Service default/kubernetes was published by a program other than
// this host's apiserver. For example, k0s publishes its externalAddress, which may be a virtual IP shared by all
// controllers.
func isExternalAddress(address string, processes []process) bool {
	return slices.ContainsFunc(processes, func(p process) bool {
		reconciler, _ := etcdflags.Value(p.args, "endpoint-reconciler-type")
		own, isSet := etcdflags.Value(p.args, "advertise-address")
		return reconciler == "none" && isSet && own != address
	})
}
