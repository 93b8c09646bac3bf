package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/status"
)

// This file decides which of the backups that the hosts report is the newest, and lists what that choice leaves out.

// IsNewer reports whether b restores a later state than the other backup. Two hosts can report different backups: each
// host may have its own store directory, and the hosts read the growing change log at different times.
//
// One host's store directory may have been wiped together with the cluster. That store then holds only backups of the
// emptied cluster, and cannot tell that they lack data. So if b's store suspects a loss of data in the other backup's
// history, b wins regardless of the times, and vice versa.
//
// If both backups come from the same unbroken history of the cluster, the higher revision wins, because a clock can be
// wrong.
func (b *Backup) IsNewer(other *Backup) bool {
	if b.suspects(other) != other.suspects(b) {
		return b.suspects(other)
	}
	if b.ID == other.ID || b.Lineage == other.Lineage {
		return cmp.Or(cmp.Compare(b.Log.Revision, other.Log.Revision), b.snapshotTime().Compare(other.snapshotTime())) > 0
	}
	return b.endTime().After(other.endTime())
}

// suspects reports whether b's store suspects a loss of data in the other backup, which the other backup's own store could
// not notice. Two things must hold. The store of b marks the other backup's lineage (its unbroken cluster history) as
// suspicious. And the other backup's store has no earlier lineage to compare with.
func (b *Backup) suspects(other *Backup) bool {
	isOfOther := func(later status.Backup) bool { return later.Lineage == other.Lineage && later.Lineage != b.Lineage }
	return other.IsUnjudged && slices.ContainsFunc(b.Suspicious, isOfOther)
}

// Readers returns the hosts that can read the backup, longest change log first. A copied store directory may lack the log.
func (v *View) Readers() []*Host {
	readers := v.where(func(h *Host) bool { return h.Backup != nil && h.Backup.ID == v.Backup.ID })
	slices.SortStableFunc(readers, func(a, b *Host) int { return cmp.Compare(b.Backup.Log.Revision, a.Backup.Log.Revision) })
	return readers
}

// PassedOver describes the stores and backups that were skipped, but may have newer data than v.Backup. Only the host that
// found v.Backup decides which stores are listed as unreadable. It is normal for other hosts to fail to read a store,
// because a store directory often exists on only one host.
func (v *View) PassedOver() []string {
	var backups []string
	for _, h := range v.where(func(h *Host) bool { return h.Backup != nil }) {
		backups = append(backups, h.Backup.Passed...)
		if v.Backup.suspects(h.Backup) {
			backups = append(backups, fmt.Sprintf("backup %s on %s, because another host reports that this backup's lineage may have lost data",
				h.Backup.ID, h.Name))
		}
	}

	slices.Sort(backups)
	return slices.Concat(v.Backup.FailedStores, slices.Compact(backups))
}

// Alternatives returns the [Skipped.Alternatives] that any host has found.
func (v *View) Alternatives() (all []Alternative) {
	for _, h := range v.where(func(h *Host) bool { return h.Backup != nil }) {
		for _, a := range h.Backup.Alternatives {
			if !slices.ContainsFunc(all, func(other Alternative) bool { return other.Detail == a.Detail }) {
				all = append(all, a)
			}
		}
	}
	return all
}
