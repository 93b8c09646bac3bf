package host

import (
	"fmt"
	"io/fs"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// FindDeparture returns a finding if this host still has the data of a member that was removed from the cluster. This
// happens, for example, when a host that was replaced is switched on again.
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

// cleanUp returns the advice for this host after its member was removed.
func cleanUp(s *etcdflags.Setup, o *membership.Observation) advice.Hint {
	line := cleanUpCommand(s, o)
	switch {
	case s.Installer != nil:
		return s.Installer.Members
	// If only one member is left, someone may have started it with etcd's --force-new-cluster, which removes all other
	// members. So advise adding this host's member again.
	case len(o.Listed()) == 1:
		return advice.Hintf("to add it again, %s", installer.Recover)
	case o.Layout() == advice.ByHand || line == "":
		return advice.Hintf("to stop its etcd for good, run on this host: %s", installer.Stop)
	}
	return advice.Hintf("to clean it up, run on a host of the cluster: %s", line)
}

// cleanUpCommand returns the command that cleans up this host after its member was removed; see
// [advice.RemovedHost.CleanUp]. The command names this host by one of the source IP addresses that the host uses to reach
// the remaining members.
func cleanUpCommand(s *etcdflags.Setup, o *membership.Observation) advice.Command {
	f := FindAPIServer()
	_, err := fs.Stat(Root, KubeletKubeconfig[1:])
	removed := advice.RemovedHost{Host: advice.Host{HasKubelet: err == nil, HasEtcdUnit: s.Unit != nil, UsesOwnEtcd: f != nil && IsStacked(f)}}

	var taken []string
	for _, m := range o.Listed() {
		taken = slices.Concat(taken, []string{m.Name}, etcdclient.Hosts(m.PeerURLs...), etcdclient.Hosts(m.ClientURLs...))

		for _, peerURL := range m.PeerURLs {
			own, _ := PeerURLLike(peerURL) // own is empty if this host has no route to the member
			removed.Addresses = append(removed.Addresses, etcdclient.Hosts(own...)...)
		}
	}
	return removed.CleanUp(taken)
}
