package recovery

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdversion"
)

// checkTakes returns an error if the etcd of the host cannot start with the data of a cluster, or has no room for them.
func (h *Host) checkTakes(s *State) error {
	if err := h.Etcd.Server.Check(s.Storage); err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	return h.checkRoom(s.Size)
}

// withOldestEtcd returns the hosts whose etcd is not newer than another one of the group. The first member sets the version of a
// restored cluster, and no older etcd can join it.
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

// UnknownVersions names the hosts of a planned restore whose etcd could not be compared with the data, or returns "".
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
