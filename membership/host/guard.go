// Package host knows how this host runs etcd and kube-apiserver, and keeps its etcd a member of its cluster. [Decide] and
// [Guarded] are pure functions. A [Control] is the one way to stop and start these programs, and a [Service] uses it for an etcd that joins.
//
// It is not offered to other programs: see docs/testing.md.
package host

import (
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Bootstraps reports whether a host's etcd would bootstrap a new cluster after losing its data. known is false if the
// flags do not show it.
func Bootstraps(s *etcdflags.Setup) (bootstraps, known bool) {
	return etcdflags.Bootstraps(append([]string{"--name=default"}, s.Flags...)) // etcd's default name
}

// Guarded returns the edit that makes a member's etcd refuse to start without its data: the path of a file, and its new
// text. path is "" if no edit is needed.
//
// The edit lists only the member itself in --initial-cluster, as kubeadm does. If etcd knew the other members, it would
// get its old ID from them, and vote as if it still had its data.
func Guarded(s *etcdflags.Setup, m *membership.Member) (path, text string, err error) {
	const byHand = "edit the etcd configuration by hand, and set --initial-cluster-state=existing"

	bootstraps, known := Bootstraps(s)
	if !known {
		return "", "", fail.WithHint(fail.Unsafef("%s starts etcd with a configuration file, which etcdha has not read. "+
			"So etcdha cannot tell whether etcd would bootstrap a new cluster after losing its data", s.Path), byHand)
	}

	for _, flag := range []string{"discovery", "discovery-srv", "discovery-endpoints"} {
		if s.Value(flag) != "" {
			if !bootstraps {
				return "", "", nil
			}
			return "", "", fail.WithHint(fail.Unsafef("%s has --%s, which cannot be combined with --initial-cluster", s.Path, flag), byHand)
		}
	}

	var own []string
	for _, u := range m.PeerURLs {
		own = append(own, m.Name+"="+u)
	}
	return s.Joining(strings.Join(own, ","))
}

// Process returns the PID of a member that runs on this host, or 0 if no such process is visible.
//
// The match is strict because root will run and copy the process's executable, and any user can start an etcd on a copy
// of the data. If the host's manifest or unit belongs to the member, the process must have the db of that manifest or
// unit open. Otherwise, it must be the only process with the member's IDs.
func Process(cluster uint64, member quorum.ID) int {
	return processOf(datadir.Owner{Member: uint64(member), Cluster: cluster}, func() *etcdflags.Setup { return etcdflags.OfHost("/") })
}

func processOf(member datadir.Owner, readSetup func() *etcdflags.Setup) int {
	found := slices.DeleteFunc(datadir.Running(), func(files datadir.Files) bool {
		owner, err := files.Owner()
		return err != nil || owner != member
	})
	if len(found) == 0 {
		return 0
	}

	if setup := readSetup(); setup.Owner() == member {
		found = slices.DeleteFunc(found, func(files datadir.Files) bool { return !files.HasOpen(datadir.In(setup.DataDir()).DB) })
	}
	if len(found) != 1 {
		return 0
	}
	return found[0].PID
}

// Here returns the member that runs on this host, or nil. If several members run here, the setup's --name selects one.
func Here(s *etcdflags.Setup, o *membership.Observation) *membership.Member {
	if owner := s.Owner(); owner.Cluster != 0 && owner.Cluster != o.ClusterID {
		return nil
	}

	var running []*membership.Member
	for _, m := range o.Listed() {
		if Process(o.ClusterID, m.ID) != 0 {
			running = append(running, m)
		}
	}
	if len(running) == 1 {
		return running[0]
	}

	name, _ := etcdflags.Value(append([]string{"--name=default"}, s.Flags...), "name")
	if i := slices.IndexFunc(running, func(m *membership.Member) bool { return m.Name == name }); i >= 0 {
		return running[i]
	}
	return nil
}
