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

// Bootstraps reports whether the etcd of a host bootstraps a new cluster if it has lost its data. known is false if that cannot be seen.
func Bootstraps(s *etcdflags.Setup) (bootstraps, known bool) {
	return etcdflags.Bootstraps(append([]string{"--name=default"}, s.Flags...)) // as etcd has it without a name
}

// Guarded returns the file to change on the host of a member, and its new text, so that its etcd refuses to start if it has lost its
// data. path is "" if it does so already.
//
// The etcd gets only itself as --initial-cluster, as kubeadm writes it. With the others, it would ask them for its old id, and vote as if
// it still had its data.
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

// Process returns the id of the process on this host that is a member, or 0 if none is, or if it cannot be seen.
//
// Root runs and copies the program of that process, and any user can start an etcd on a copy of the data. So it must have the db of the
// host's setup open. If the setup is not that of the member, it must be the only process with its ids.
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

// Here returns the member that runs on this host from a setup, or nil. If there are several, the setup has its name.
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
