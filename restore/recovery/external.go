package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
)

// This file handles clusters that use kubeadm's etcd.external setting, as Kubespray does. kubeadm does not set up etcd
// for them, and gives each kube-apiserver the etcd endpoints listed in that setting.

// isExternal reports whether the cluster is known to use an external etcd, which kubeadm does not manage.
func (s *State) isExternal() bool { return len(s.KubeadmServers) > 0 }

// checkTopologyIsKnown refuses to set up control-plane nodes if two things hold: the new hosts run etcd under systemd, and
// kubeadm's configuration cannot be read. That unknown configuration might make kubeadm point the nodes' kube-apiservers
// at the old etcd.
func (v *View) checkTopologyIsKnown(s *State, nodes []*Host) error {
	isKnown := s.isExternal() || !s.KubeadmUnread && s.UID != "" // UID is empty if the cluster uses another key prefix
	units := v.where(func(h *Host) bool { return v.targetOf(h) != nil && h.Etcd.Service == membership.RenderSystemd })
	if isKnown || len(units) == 0 || len(nodes) == 0 {
		return nil
	}

	return fail.WithHint(fail.Unsafef("cannot read the ConfigMap kubeadm-config, so kubeadm might point %s at the old etcd", names(nodes)),
		"repeat the command\nif no backup has the key of ConfigMaps, or they use another prefix, that will not help. In that case:\n"+
			"remove kubeadm from the PATH of the hosts, so that etcdha does not run it, and repeat the command;\n"+
			"then set up each node yourself with the output of: %s",
		advice.Command("etcdha restore kubeadm-config --now --etcd-servers URLS"))
}

// etcdHasOwnHosts reports whether etcd and kube-apiserver run on separate hosts. It concludes so if any kube-apiserver
// runs on a host without etcd. In that case, the hosts that --target names are meant to run only etcd.
func (v *View) etcdHasOwnHosts() bool {
	return slices.ContainsFunc(v.Hosts, func(h *Host) bool {
		usesOthers := h.APIServer.File != "" && !h.APIServer.Stacked
		return usesOthers && h.Etcd.Service == "" && v.targetOf(h) == nil
	})
}

// externalServers returns the etcd servers for a new kube-apiserver manifest. The list is empty if etcd is stacked.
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
	isOutdated := v.isOldURL(s.KubeadmServers...) || v.namesRemoved(s.KubeadmServers)
	isNew := (v.targetOf(h) != nil || isOutdated) && h.Kubeadm.Program
	return isNew && slices.ContainsFunc(s.KubeadmServers, isOther) && !slices.ContainsFunc(h.APIServer.Servers, isOther)
}

// rewire returns the command that sets the current members as the etcd servers of kube-apiserver and of kubeadm's configuration.
func rewire(s *State) remote.Command {
	args := []string{"--from-members", "--yes"}
	// State explicitly that etcd is external. Otherwise, a server list with only the local member would be mistaken for a
	// sign that etcd is stacked, that is, run by kubeadm on the control-plane nodes.
	if s.isExternal() {
		args = append(args, "--topology=external")
	}
	return etcdha("apiserver rewire", args...)
}
