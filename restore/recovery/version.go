package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdversion"
)

// checkCanLoad returns an error if the host's etcd version cannot load the cluster's data, or the host lacks disk space.
func (h *Host) checkCanLoad(s *State) error {
	if err := h.Etcd.Server.Check(s.Storage); err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	return h.checkFreeSpace(s.Size)
}

// withOldestEtcd returns each of the hosts whose etcd is no newer than that of any host in the group. A restore should start
// on such a host: the first member sets the cluster version, and a member with an older etcd could not join afterward.
func withOldestEtcd(hosts, group []*Host) []*Host {
	return filter(hosts, func(h *Host) bool {
		return !slices.ContainsFunc(group, func(other *Host) bool { return etcdversion.Older(other.Etcd.Server.Version, h.Etcd.Server.Version) })
	})
}

// restoredStorage returns the storage version of the data that a restore writes.
func (v *View) restoredStorage(s *source) string {
	if v.Rollback.isPending(s) {
		return v.Backup.state().Storage
	}
	return s.state.Storage
}

// UnknownVersions returns a warning about the hosts whose etcd version is unknown, because their etcd may be unable to load
// the restored data. It returns "" if there is nothing to warn about.
func (v *View) UnknownVersions(p *Plan) string {
	s := v.source()
	unknown := v.where(func(h *Host) bool { return v.shouldVote(h, &s) && h.Etcd.Server.Version == "" })
	limit := etcdversion.Limit(v.restoredStorage(&s))
	hasRestore := slices.ContainsFunc(p.Steps, func(step *Step) bool { return step.Kind == Restore })
	if !hasRestore || limit == "" || len(unknown) == 0 {
		return ""
	}
	return fmt.Sprintf("The version of etcd on %s is unknown: %s.", names(unknown), limit)
}
