package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/ipaddress"
	"github.com/etcdha/etcdha/status"
)

// findLost returns the loss of data that "etcdha status" would report for the cluster, or nil. That check compares the
// cluster with its backups. If the recovery uses a snapshot file, the file takes the place of the newest backup.
func (v *View) findLost(s *source) *status.Lost {
	b := v.Backup
	isRestored := v.hasDone(Restore) || v.RolledBack() != nil
	if b == nil || isRestored || v.isOfOtherHosts(s.state) {
		return nil
	}

	trusted := status.Backup{
		ID: b.ID, Lineage: cmp.Or(b.Lineage, fmt.Sprintf("%x-", b.Cluster)), Revision: b.Revision, Members: slices.Clone(b.Members),
		KubeSystem: b.KubeSystem || b.state().UID != "",
	}
	for _, m := range b.state().Members {
		trusted.Members = append(trusted.Members, m.Name)
	}

	store := status.Store{Name: b.Store.Place, Read: b.Started, Backups: append([]status.Backup{trusted}, b.Suspicious...)}
	for _, later := range b.Suspicious {
		store.Read = later.Started
	}

	o := status.Observation{
		ID: fmt.Sprintf("%x", s.state.Cluster), Revision: s.state.Revision, LacksKubeSystem: s.state.LacksSystem,
		Restore: status.Restore{Store: store.Name, Backup: trusted, Revision: b.Log.Revision, HasBranched: b.HasBranched},
	}
	for _, h := range s.hosts {
		o.Members = append(o.Members, status.Member{Name: h.Etcd.Name})
		if h.Etcd.Serving == nil {
			o.Revision = max(o.Revision, h.Etcd.Data.Revision+h.Etcd.Data.Pending)
		}
	}

	return status.FindLost(&o, []status.Store{store})
}

// isOfOtherHosts reports whether the backup was taken from a copy of the cluster on other hosts, for example during a drill.
func (v *View) isOfOtherHosts(s *State) bool {
	addresses := etcdclient.Hosts(v.Backup.ClientURLs...)
	for _, m := range v.Backup.state().Members {
		addresses = append(addresses, addressesOf(m)...)
	}

	mayBeOwnHost := func(address string) bool { return ipaddress.IsLoopback(address) || v.hostAt(address) != nil }
	return v.Backup.Cluster != s.Cluster && len(addresses) > 0 && !slices.ContainsFunc(addresses, mayBeOwnHost)
}

// checkWorthRepairing refuses to repair a cluster whose data is older than the backup.
//
// If the cluster has the same ID as the backup, two repairs are allowed anyway:
//   - Starting the stopped members.
//   - Bringing back missing members, if the cluster's revision has caught up with the backup's revision.
//
// In both cases, the loss of data is reported after the repair.
func (v *View) checkWorthRepairing(s *source) error {
	if v.Backup == nil || !s.canUseOwnData() || len(v.done) > 0 {
		return nil
	}

	hasCaughtUp := s.state.Revision >= v.Backup.Log.Revision && len(s.hosts) < len(s.state.voters())
	if s.state.Cluster == v.Backup.Cluster && (s.mode == modeStart || hasCaughtUp) {
		return nil
	}
	return v.CheckNotLost()
}

// CheckNotLost returns an error if "etcdha status" would report that the cluster has lost data. The cluster may have
// been restored to an earlier moment on purpose, so the hint explains both how to keep and how to replace the current
// data.
func (v *View) CheckNotLost() error {
	s := v.source()
	b := v.Backup
	lost := v.findLost(&s)
	if lost == nil {
		return nil
	}
	if !b.Opens && v.mayBeWiped(s.state) {
		return fmt.Errorf("the cluster seems to have lost its data: %w", v.checkBackup())
	}

	err := fail.Unsafef("the cluster has lost writes: it has %s, and lacks some of %s", s.state.describe(), v.Stored())
	keep := advice.Hintf("%s, and then %s", advice.Command("etcdha snapshot save"), advice.Command("etcdha snapshot accept ID"))
	if len(v.serving()) > len(s.hosts) && len(s.hosts) > 0 { // other hosts serve other clusters
		keep = advice.Hintf("on %s, %s", s.hosts[0].Name, keep)
	}
	if s.mode != modeServing {
		keep = advice.Hintf("run %s on %s, then %s", advice.Command("etcdha host start etcd"), names(s.hosts), keep)
	}

	switch {
	case b.IsFile:
		return fail.WithHint(err,
			"to restore the file and lose what was written since, add:%s\nto keep the present data, repeat the command without the file",
			v.ReplaceFlag())
	case lost.LacksKubeSystem:
		return fail.WithHint(fail.Unsafef("the cluster has lost its data: it lacks the namespace kube-system of backup %s", b.ID),
			"to go back to that backup, add: --at %s\nfor a later moment before the loss, add --at TIME; see %s",
			b.ID, advice.Command("etcdha snapshot log"))
	}
	return fail.WithHint(err, "to get them back and undo what was written since, add: --at %s\nto keep the present data: %s",
		cmp.Or(b.End, b.ID), keep)
}
