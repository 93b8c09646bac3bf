package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file handles members that were added or removed after the backup was taken. The change log does not capture such
// changes, but the hosts keep a [host.MemberRecord].

// lastMembers returns the members that the cluster had when it was lost, as far as they are known.
func (v *View) lastMembers(s *source) []dbfile.Member {
	r := v.newerRecord(s)
	if r == nil {
		return s.state.Members
	}

	// The member record may list a recently added member as a learner, although another program has since promoted that
	// member. If the user has named the host of such a learner, omit the learner from the result. The recovery then treats
	// the host like any other new host.
	return filter(r.Members, func(m dbfile.Member) bool {
		h := v.hostOf(m)
		isNewLearner := m.IsLearner && !lists(s.state.Members, m)
		return !isNewLearner || h == nil || !h.Named
	})
}

// newerRecord returns the newest [host.MemberRecord] that is newer than s, the data from which the cluster is recovered.
// It returns nil if there is none. It also returns nil if a quorum of members is intact, because the cluster's own member
// list is then more reliable than any record.
func (v *View) newerRecord(s *source) (newest *host.MemberRecord) {
	if s.canUseOwnData() || s.mode == modeBusy {
		return nil
	}

	for _, h := range v.Hosts {
		r := h.MemberRecord
		if r == nil || !h.hasRecordOf(s) || !v.isAfterSource(r, s) {
			continue
		}
		if newest == nil || cmp.Or(cmp.Compare(r.Revision, newest.Revision), r.At.Compare(newest.At)) > 0 {
			newest = r
		}
	}
	return newest
}

// hasRecordOf reports whether the host's member record describes the cluster being recovered. The host may be a clone,
// or may have been part of another cluster.
func (h *Host) hasRecordOf(s *source) bool {
	r := h.MemberRecord
	// If the recovery has found neither etcd data nor a backup, there is no cluster to compare the record with. Accept the
	// record anyway, because it may list a host that has the data or the backups.
	if s.mode == modeLost {
		return slices.ContainsFunc(r.Members, h.runs)
	}

	recorded := slices.Concat(r.Members, r.Removed)
	sharesHost := slices.ContainsFunc(recorded, func(m dbfile.Member) bool { return lists(s.state.Members, m) })
	return slices.ContainsFunc(recorded, h.runs) && (sharesHost || r.Cluster == s.state.Cluster)
}

// isAfterSource reports whether the member record r is newer than s, the data from which the cluster is recovered. It
// compares both the revisions and the times, because neither is enough alone. A snapshot file may have no time, and a
// rebuilt cluster counts its revisions from the beginning again.
func (v *View) isAfterSource(r *host.MemberRecord, s *source) bool {
	revision := s.state.Revision
	if s.mode == modeRestore {
		// Use the revision of the backup itself. Replaying the change log on top of the backup raises the revision, but
		// does not update the backup's member list.
		revision = v.Backup.Revision
	}

	at := s.state.InstalledAt
	if v.Backup != nil {
		at = later(at, v.Backup.snapshotTime())
	}

	return r.Revision >= revision && !r.At.Before(at)
}

// removedMembers returns the members that etcdha has removed, and whose hosts are not known to have joined again.
func (v *View) removedMembers(s *source) (removed []dbfile.Member) {
	var recorded []dbfile.Member
	for _, h := range v.where(func(h *Host) bool { return h.MemberRecord != nil }) {
		recorded = append(recorded, h.MemberRecord.Removed...)
	}
	if len(recorded) == 0 {
		return nil
	}

	current := v.roster(s).Members
	for _, m := range recorded {
		if !lists(current, m) && !lists(removed, m) {
			removed = append(removed, m)
		}
	}
	return removed
}

// hasLeft reports whether the host's member was removed and should not rejoin. The user can override this with
// --target, or by naming a host whose etcd is enabled.
func (v *View) hasLeft(h *Host, s *source) bool {
	_, isMember := h.memberIn(v.roster(s).Members)
	isRequested := v.targetOf(h) != nil || h.Named && h.Etcd.Enabled
	if isMember || isRequested {
		return false
	}
	return slices.ContainsFunc(v.removedMembers(s), h.runs) || v.seemsRemoved(h, s) && !h.Named
}

// seemsRemoved guesses whether a host's member was removed from the cluster. It guesses yes if the host's etcd data was
// set aside or is outdated. The guess is needed for a host that appears neither in the restored member list nor in
// etcdha's record of removed members.
func (v *View) seemsRemoved(h *Host, s *source) bool {
	// etcd keeps a list of removed members, but a restore clears that list. So a member may have been removed if the list
	// is not empty, or if the revision is so high that the cluster must have been restored.
	mayHaveRemoved := s.state.Removed > 0 || s.state.Revision >= RestoredRevision
	if s.canUseOwnData() || len(s.state.Members) == 0 || !mayHaveRemoved {
		return false
	}

	d := h.Etcd.Data
	switch {
	case d == nil:
		return !h.Etcd.Enabled && len(h.Etcd.OldData) > 0
	// Data that is empty, or that lists only this host as a member, is no sign of a removal. A new member may have created
	// such data by bootstrapping on an empty disk.
	case d.Empty, len(filter(d.Members, h.runs)) == len(d.Members):
		return false
	}

	isFromBeforeRestore := s.state.Revision-d.Revision >= RestoredRevision
	return isFromBeforeRestore || s.mode == modeRestore && d.isOlderThan(v.Backup)
}

// CheckNoStrandedBackup refuses a restore if the newest backup is only on a host that has left the cluster, where the
// members cannot read it.
func (v *View) CheckNoStrandedBackup() error {
	s := v.source()
	if s.canUseOwnData() || v.Rollback != nil {
		return nil
	}

	for _, h := range v.where(func(h *Host) bool { return h.StrandedBackup != nil }) {
		b := h.StrandedBackup
		isNewest := v.Backup == nil || b.ID != v.Backup.ID && b.IsNewer(v.Backup)
		if isNewest && b.Log.Revision > s.state.Revision {
			return fail.WithHint(fail.Unsafef("the newest backup, %s, is only on %s, which has left the cluster", b.ID, h.Name),
				"copy the content of %s from that host into the same directory on a member, and repeat the command\n"+
					"to do without that backup, add --gone %s", b.Store.Place, text.Quote(h.Destination))
		}
	}
	return nil
}

// IsRetired reports whether a host has left the cluster, and runs no kube-apiserver that uses the other members.
func (v *View) IsRetired(h *Host) bool {
	usesOthers := h.APIServer.File != "" && !h.APIServer.Stacked
	return !usesOthers && v.hasLeft(h, new(v.source()))
}

// wasRemoved reports whether etcdha has removed the member at an address.
func (v *View) wasRemoved(address string) bool {
	return slices.ContainsFunc(v.removedMembers(new(v.source())), func(m dbfile.Member) bool {
		return slices.Contains(addressesOf(m), address)
	})
}

// ChangedMembers describes how the members after the recovery will differ from the member list in the restored data.
func (v *View) ChangedMembers() (lines []string) {
	s := v.source()
	if v.newerRecord(&s) == nil || len(v.Target) > 0 {
		return nil
	}

	members := v.approvedRoster().Members
	for _, m := range members {
		if !m.IsLearner && !lists(s.state.Members, m) {
			lines = append(lines, fmt.Sprintf("%s has joined since these data were written, and counts as a member.", label(m)))
		}
	}
	for _, m := range s.state.Members {
		if !lists(members, m) && !v.isOldURL(m.PeerURLs...) {
			lines = append(lines, fmt.Sprintf("%s has been removed since these data were written, and is left out.", label(m)))
		}
	}
	return lines
}

// label returns a member's name and address. The name alone is ambiguous, because a replacement member can reuse it.
func label(m dbfile.Member) string {
	if m.Name == "" {
		return first(addressesOf(m))
	}
	return m.Name + " at " + first(addressesOf(m))
}
