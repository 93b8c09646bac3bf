package recovery

import (
	"net"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore/runbook"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// What a host needs to run its part of the control plane, written by kubeadm with the configuration and the CAs of the old cluster.

// targets returns the member that the target has for a host, or nil.
func (v *View) targets(h *Host) *membership.TargetMember {
	i := slices.IndexFunc(v.Target, func(m membership.TargetMember) bool {
		return slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), h.is)
	})
	if i < 0 {
		return nil
	}
	return &v.Target[i]
}

// nameNew gives the hosts that do not show how etcd is started the names and URLs that the target, or the other members, have for them.
func (v *View) nameNew() {
	var known []dbfile.Member
	for _, m := range v.Target {
		member := dbfile.Member{Name: m.Name, PeerURLs: m.PeerURLs}
		for _, host := range etcdclient.Hosts(m.PeerURLs...) {
			member.ClientURLs = append(member.ClientURLs, "https://"+net.JoinHostPort(host, "2379"))
		}
		known = append(known, member)
	}
	for _, h := range v.Hosts {
		if h.Etcd.Serves != nil {
			known = append(known, h.Etcd.Serves.Members...)
		}
		for _, d := range []*Data{h.Etcd.Data, h.Etcd.Kept} {
			if d != nil {
				known = append(known, d.Members...)
			}
		}
	}
	for _, h := range v.Hosts {
		i := slices.IndexFunc(known, func(m dbfile.Member) bool {
			return m.Name != "" && slices.ContainsFunc(etcdclient.Hosts(m.PeerURLs...), h.is)
		})
		if h.Etcd.Service == "" && i >= 0 {
			h.Etcd.Name, h.Etcd.PeerURLs, h.Etcd.ClientURLs = known[i].Name, known[i].PeerURLs, known[i].ClientURLs
		}
	}
}

// certify writes the CAs and certificates of new hosts, and the manifest of their etcd, as that of a stopped one. It starts their kubelet last.
func (v *View) certify() (*Step, error) {
	bare := v.where(func(h *Host) bool {
		interrupted := !h.Kubeadm.Kubelet && h.APIServer.File == ""
		return v.targets(h) != nil && h.Kubeadm.Program && (!h.Kubeadm.Certificates || interrupted)
	})
	if len(bare) == 0 {
		return nil, nil
	}
	if v.Backup == nil || !v.Backup.Files && slices.ContainsFunc(bare, func(h *Host) bool { return !h.Kubeadm.Authorities }) {
		return nil, fail.WithHint(fail.Unsafef("%s has no CAs of the cluster, and the backup does not keep them", bare[0].Name),
			"copy the old /etc/kubernetes/pki there: with new CAs, all nodes and service accounts are refused")
	}
	return &Step{Kind: Certify, On: bare, Store: true, Lines: func(h *Host) string {
		commands := []string{"etcdha restore files " + text.Quote(v.Backup.ID) + " --apply"}
		if !v.Backup.Files {
			commands = nil
		}
		commands = append(commands, h.kubeadmConfig(v.moment()), phase("certs all"), phase("kubeconfig all"))
		if h.Etcd.Service == "" { // kubelet must not see the manifest before the host has its data
			commands = append(commands, `KUBEADM_INIT_DRYRUN_DIR="$PWD" `+phase("etcd local --dry-run"), "mv etcd.yaml /etc/kubernetes/")
		}
		return typed(append(commands, phase("kubelet-start"))...)
	}}, nil
}

// setUpEtcd writes what starts the etcd of hosts that have its data.
func setUpEtcd(on []*Host) (*Step, error) {
	for _, h := range on {
		if !h.Kubeadm.Program || !h.Kubeadm.Authorities {
			return nil, fail.WithHint(fail.Unsafef("nothing on %s starts its etcd", h.Name), "write its unit or manifest as on another host, and repeat the command")
		}
	}
	return keepsManifests(&Step{Kind: SetUpEtcd, On: on, Lines: func(h *Host) string {
		return typed(h.kubeadmConfig(text.Quote(h.Etcd.DataDir)), phase("etcd local"))
	}})
}

// keepsManifests returns step, or an error if one of its hosts has an invalid manifest that kubeadm could overwrite.
func keepsManifests(step *Step) (*Step, error) {
	for _, h := range step.On {
		if h.Invalid != "" {
			return nil, fail.WithHint(fail.Unsafef("%s: %s", h.Name, h.Invalid), "correct that file, or move it away so that kubeadm writes a new one, and repeat the command")
		}
	}
	return step, nil
}

// lacksAPIServer reports whether a host of kubeadm had a kube-apiserver, or will have one, and can run it now.
func (v *View) lacksAPIServer(h *Host, s *source) bool {
	wanted := v.targets(h) != nil || slices.ContainsFunc(v.Hosts, func(other *Host) bool {
		return slices.ContainsFunc(other.Others, func(n Neighbour) bool { return n.APIServer && h.is(n.Address) })
	})
	return wanted && h.APIServer.File == "" && h.Kubeadm.Program && h.Kubeadm.Certificates && (h.Etcd.Name == "" || h.Etcd.votes(s.at))
}

func setUpAPIServer(h *Host) string {
	return typed(h.kubeadmConfig("--now"), phase("control-plane all"))
}

// isUnmarked reports whether a host of the target runs a kube-apiserver, and its Node lacks the label of the control plane.
func (v *View) isUnmarked(h *Host) bool {
	return v.targets(h) != nil && h.Kubeadm.Program && h.Kubeadm.Kubelet && h.APIServer.Ready && h.Etcd.Unmarked
}

func mark(h *Host) string { return typed(h.kubeadmConfig("--now"), phase("mark-control-plane")) }

// kubeadmConfig returns the command that writes kubeadm's configuration for this host and its member. from names the data of the cluster.
func (h *Host) kubeadmConfig(from string) string {
	if h.Etcd.Name == "" {
		return runbook.KubeadmConfig(from)
	}
	return runbook.KubeadmConfig(from, "--name="+text.Quote(h.Etcd.Name), "--peer-urls="+text.Quote(strings.Join(h.Etcd.PeerURLs, ",")))
}

// phase returns the command that runs a phase of kubeadm init.
func phase(name string) string { return "kubeadm init phase " + name + " --config=kubeadm.yaml" }
