// Package host finds out how this host runs etcd and kube-apiserver, and keeps this host's etcd in its cluster.
//
// All stopping and starting of these programs goes through a [Control]. A [Service] uses a Control to start an etcd that
// is joining a cluster. [Decide] and [Guarded] are pure functions.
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

// Bootstraps reports whether a host's etcd would bootstrap a new cluster after losing its data. The result known is false if
// etcd's flags are not enough to answer the question.
func Bootstraps(s *etcdflags.Setup) (bootstraps, known bool) {
	return etcdflags.Bootstraps(append([]string{"--name=default"}, s.Flags...)) // etcd's default name
}

// Guarded returns the edit that makes a member's etcd refuse to start without its data: the path of a file, and the file's
// new text. path is "" if no edit is needed.
//
// The edit lists only the member itself in --initial-cluster, as kubeadm does. If the flag listed the other members too,
// an etcd that had lost its data would get its old member ID from them. It would then vote as if it still had its data.
func Guarded(s *etcdflags.Setup, m *membership.Member) (path, text string, err error) {
	const byHand = "edit the etcd configuration by hand, and set --initial-cluster-state=existing"

	if _, known := Bootstraps(s); !known {
		return "", "", fail.WithHint(fail.Unsafef("%s starts etcd with a configuration file, which etcdha has not read. "+
			"So etcdha cannot tell whether etcd would bootstrap a new cluster after losing its data", s.Path), byHand)
	}

	var own []string
	for _, u := range m.PeerURLs {
		own = append(own, m.Name+"="+u)
	}
	return s.Joining(strings.Join(own, ","))
}

// NeedsGuardAgainstBootstrap reports whether this host's etcd would bootstrap a new cluster after losing its data, and the edit
// from [Guarded] can prevent that.
func NeedsGuardAgainstBootstrap(s *etcdflags.Setup) bool {
	if bootstraps, _ := Bootstraps(s); !bootstraps || !NeedsGuard(s) {
		return false
	}

	// Whether the files can be edited does not depend on the member's name and URL.
	_, _, err := Guarded(s, &membership.Member{Name: DefaultName, PeerURLs: []string{"http://localhost:2380"}})
	return err == nil
}

// Process returns the PID of a member that runs on this host, or 0 if no such process is visible. Root may run and copy the
// executable of that process; see [etcdflags.ProcessOf].
func Process(cluster uint64, member quorum.ID) int {
	owner := datadir.Owner{Member: uint64(member), Cluster: cluster}
	return etcdflags.ProcessOf(owner, func() *etcdflags.Setup { return etcdflags.OfHost("/") })
}

// Here returns the cluster member that runs on this host, or nil. If several members run on this host, Here returns the
// member whose name equals the --name flag in s.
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
