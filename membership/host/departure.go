package host

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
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
	return []membership.Finding{{Severity: membership.Warning, Code: finding.HostLeft, Member: name, Remedy: cleanUp(s, o),
		Text: fmt.Sprintf("%s has left the cluster, which serves without it. Its host still has the data of etcd", name)}}
}

// cleanUp names the host by the address that it has now, because a new member may have its name and its old address.
func cleanUp(s *etcdflags.Setup, o *membership.Observation) string {
	address := unlistedAddress(o)
	switch {
	case s.Installer != nil:
		return s.Installer.Members
	case len(o.Listed()) == 1: // as after --force-new-cluster
		return "to add it again, " + installer.Recover
	case o.Layout() == advice.ByHand || address == "":
		return "to stop its etcd for good, run on this host: " + installer.Stop
	}
	f := FindAPIServer()
	isNode := s.Image != "" && f != nil && IsStacked(f)
	return "to clean it up, run on a host of the cluster: " + advice.OfHost(isNode).Remove(address)
}

// unlistedAddress returns the address from which this host reaches the cluster. It returns "" if there is no route, or if a member
// has that address, so that a removal would hit that member.
func unlistedAddress(o *membership.Observation) string {
	var peerURLs []string
	for _, m := range o.Listed() {
		peerURLs = append(peerURLs, m.PeerURLs...)
	}

	for _, peerURL := range peerURLs {
		own, err := PeerURLLike(peerURL)
		if err != nil {
			continue
		}

		address := etcdclient.Hosts(own...)[0]
		if !slices.Contains(etcdclient.Hosts(peerURLs...), address) {
			return address
		}
	}
	return ""
}
