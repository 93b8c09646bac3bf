package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
)

// With etcd.external, as on Kubespray, kubeadm writes nothing for etcd, and gives each kube-apiserver the endpoints of its configuration.

// isExternal reports whether kubeadm is known not to run the etcd of the cluster.
func (s *State) isExternal() bool { return len(s.KubeadmServers) > 0 }

// checkTopologyIsKnown refuses to set up nodes for new units of etcd, if kubeadm might point their kube-apiservers at the old etcd.
func (v *View) checkTopologyIsKnown(s *State, nodes []*Host) error {
	isKnown := s.isExternal() || !s.KubeadmUnread && s.UID != "" // with another prefix, no object is found
	units := v.where(func(h *Host) bool { return v.targetOf(h) != nil && h.Etcd.Service == membership.RenderSystemd })
	if isKnown || len(units) == 0 || len(nodes) == 0 {
		return nil
	}
	return fail.WithHint(fail.Unsafef("cannot read the ConfigMap kubeadm-config, so kubeadm might point %s at the old etcd", names(nodes)),
		"repeat the command\nif no backup has the key of ConfigMaps, or they use another prefix, that will not help. In that case:\n"+
			"remove kubeadm from the PATH of the hosts, so that etcdha does not run it, and repeat the command;\n"+
			"then set up each node yourself with the output of: etcdha restore kubeadm-config --now --etcd-servers URLS")
}

// etcdHasOwnHosts reports whether a kube-apiserver runs apart from etcd. The hosts of a target are then only members.
func (v *View) etcdHasOwnHosts() bool {
	return slices.ContainsFunc(v.Hosts, func(h *Host) bool {
		usesOthers := h.APIServer.File != "" && !h.APIServer.Stacked
		return usesOthers && h.Etcd.Service == "" && v.targetOf(h) == nil
	})
}

// externalServers returns the servers for a new manifest of kube-apiserver, or none if etcd is stacked.
func (v *View) externalServers(s *source) []string {
	hasSameMembers := len(v.Target) == 0 && !v.namesRemoved(s.state.KubeadmServers)
	if hasSameMembers || !s.state.isExternal() {
		return s.state.KubeadmServers
	}
	return clientURLs(v.futureMembers(s))
}

// namesRemoved reports whether a list of servers has a member that etcdha has removed.
func (v *View) namesRemoved(servers []string) bool {
	return slices.ContainsFunc(etcdclient.Hosts(servers...), v.wasRemoved)
}

// kubeadmHasLostServers reports whether kubeadm upgrade would point the kube-apiserver of a new node at hosts outside the cluster.
func (v *View) kubeadmHasLostServers(s *State, h *Host) bool {
	isOther := func(server string) bool { return !slices.Contains(clientURLs(s.Members), server) }
	isOutdated := v.isOld(s.KubeadmServers...) || v.namesRemoved(s.KubeadmServers)
	isNew := (v.targetOf(h) != nil || isOutdated) && h.Kubeadm.Program
	return isNew && slices.ContainsFunc(s.KubeadmServers, isOther) && !slices.ContainsFunc(h.APIServer.Servers, isOther)
}

// rewire returns the command that gives all members to a kube-apiserver, and to the configuration of kubeadm.
func rewire(s *State) remote.Command {
	args := []string{"--from-members", "--yes"}
	if s.isExternal() { // a list with only the member of the host looks stacked
		args = append(args, "--topology=external")
	}
	return etcdha("apiserver rewire", args...)
}
