package host

import (
	"fmt"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// FindDeparture returns a finding if this host has the data of a member that its cluster has removed, as when a replaced host is
// switched on again.
func FindDeparture(s *etcdflags.Setup, o *membership.Observation) []membership.Finding {
	owner := s.Owner()
	m := o.Member(quorum.ID(owner.Member))
	isListed := m != nil && !m.Ghost
	if !o.HasQuorum || owner.Cluster != o.ClusterID || isListed {
		return nil
	}
	name := s.Value("name")
	return []membership.Finding{{Severity: membership.Warning, Code: "host-left", Member: name, Remedy: cleanUp(s, o),
		Text: fmt.Sprintf("%s has left the cluster, which serves without it. Its host still has the data of etcd", name)}}
}

// cleanUp names the host by its address, because a new member may have its name.
func cleanUp(s *etcdflags.Setup, o *membership.Observation) string {
	addresses := etcdclient.Hosts(etcdflags.Values(s.Flags, "initial-advertise-peer-urls")...)
	switch {
	case s.Installer != nil:
		return s.Installer.Members
	case len(o.Listed()) == 1: // as after --force-new-cluster
		return "to add it again, " + installer.Recover
	case o.Layout() == advice.ByHand || len(addresses) == 0:
		return "to stop its etcd for good, run on this host: " + installer.Stop
	}
	f := FindAPIServer()
	isNode := s.Image != "" && f != nil && IsStacked(f)
	return "to clean it up, run on a host of the cluster: " + advice.OfHost(isNode).Remove(addresses[0])
}
