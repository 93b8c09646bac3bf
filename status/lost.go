package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
)

// Lost describes data that the running cluster once had and now lacks. The usual cause is that etcd was started with
// its old flags on an empty disk, and bootstrapped a new cluster.
type Lost struct {
	Members  string // names of the members whose data is older than the backup
	Revision int64
	Backup   string // ID of the backup that shows the loss
	Store    string
	Had      int64 // newest revision in the backup or in its change log
	InLog    bool  // the revision in Had comes from the change log

	LacksKubeSystem bool // the backup has the kube-system namespace, but the cluster does not
}

func (l *Lost) String() string {
	if l.LacksKubeSystem && l.Revision >= l.Had {
		return fmt.Sprintf("the cluster has lost its data: it lacks the namespace kube-system of backup %s in %s", l.Backup, l.Store)
	}
	if l.InLog {
		return fmt.Sprintf("the cluster has lost its data: it lacks writes up to revision %s, which were captured after backup %s in %s",
			humanize.Comma(l.Had), l.Backup, l.Store)
	}
	if l.Revision >= l.Had {
		return fmt.Sprintf(
			"the cluster has lost its data: it has been bootstrapped again since backup %s in %s, and no newer backup has been accepted",
			l.Backup, l.Store)
	}
	return fmt.Sprintf("the cluster has lost its data: %s has revision %s, but backup %s in %s has revision %s",
		l.Members, humanize.Comma(l.Revision), l.Backup, l.Store, humanize.Comma(l.Had))
}

// FindLost compares the cluster with the newest trusted backup in each store, and describes the data that the cluster has
// lost. A backup is trusted if it does not seem to lack data, or if the user has accepted it. FindLost returns nil if no
// data is lost. The verdict, the alert, the audit and "etcdha recover" all use FindLost.
//
// The caller must read the stores before it observes the members, so that no backup is newer than the observation. The
// caller must also leave other clusters' backups out of the Store values; snapshot.Catalog.Whose identifies those
// backups.
//
// A loss is no longer reported once the user has accepted a backup that was taken after the loss. FindLost ignores
// backups that match neither the cluster ID nor the name of a member.
func FindLost(o *Observation, before []Store) *Lost {
	var lost *Lost
	for i := range before {
		s := &before[i]
		b := s.newestMatching(func(b *Backup) bool { return b.Suspicious == "" && o.ownsBackup(b) })
		if b == nil {
			continue
		}

		found := &Lost{Members: o.memberNames(), Revision: o.Revision, Backup: b.ID, Store: s.Name, Had: b.Revision}
		found.LacksKubeSystem = b.KubeSystem && o.LacksKubeSystem

		lacksBackup := b.Revision > o.Revision || found.LacksKubeSystem || s.wasBootstrappedAfter(b, o)
		switch {
		case lacksBackup && (lost == nil || b.Revision > lost.Had):
			lost = found
		case lost == nil && s.hasLostChanges(b, o):
			found.Had = o.Restore.Revision
			found.InLog = true
			lost = found
		}
	}
	return lost
}

// hasLostChanges reports whether the cluster lacks changes that the change log recorded after the given backup. Either of
// two signs shows such a loss:
//
//   - The cluster's revision is lower than the last logged revision. New writes soon hide this sign.
//   - The writer of the change log has started a new series of backups, which is marked as suspicious. The writer does
//     that after a loss.
func (s *Store) hasLostChanges(trusted *Backup, o *Observation) bool {
	r := &o.Restore
	isOwn := r.Store == s.Name && r.Backup.ID == trusted.ID && strings.HasPrefix(trusted.Lineage, o.ID+"-")
	if !isOwn || r.Revision <= trusted.Revision {
		return false
	}
	return o.Revision < r.Revision || r.HasBranched
}

// wasBootstrappedAfter reports whether etcd bootstrapped a new, empty cluster after the backup "trusted" was taken. It
// detects this even if new writes have since raised the cluster's revision above that backup's revision.
//
// Both a bootstrap and a restore start a new series of backups, called a lineage. If some backup in the new lineage has a
// lower revision than "trusted", the cause was a bootstrap. Otherwise the cause was a restore. Package snapshot uses the
// same rule to assign a backup to a lineage.
func (s *Store) wasBootstrappedAfter(trusted *Backup, o *Observation) bool {
	b := s.newestMatching(o.ownsBackup)
	if b == nil || b.Suspicious == "" {
		return false
	}

	isNewLineage := strings.HasPrefix(b.Lineage, o.ID+"-") && b.Lineage != trusted.Lineage
	if !isNewLineage || b.Revision < trusted.Revision/2 {
		return false
	}

	wasBehind := func(early Backup) bool { return early.Lineage == b.Lineage && early.Revision < trusted.Revision }
	return slices.ContainsFunc(s.Backups, wasBehind)
}

// ownsBackup reports whether a backup belongs to this cluster.
//
// The backup belongs to it if the cluster ID matches. A matching member name is also enough, because the ID can change
// when etcd bootstraps the cluster again. The name "default" does not count, because every unnamed etcd member has that
// name.
func (o *Observation) ownsBackup(b *Backup) bool {
	return strings.HasPrefix(b.Lineage, o.ID+"-") || slices.ContainsFunc(o.Members, func(m Member) bool {
		return m.Name != "" && m.Name != "default" && slices.Contains(b.Members, m.Name)
	})
}

func (o *Observation) memberNames() string {
	var names []string
	for i := range o.Members {
		names = append(names, o.Members[i].label())
	}
	return cmp.Or(strings.Join(names, ", "), "etcd")
}

// Suspicious returns the store's newest backup if that backup is marked as suspicious, which means that it seems to lack
// data. Otherwise it returns nil. It ignores emergency backups.
func (s *Store) Suspicious() *Backup {
	// Find the newest backup, skipping those that are both damaged and suspicious. A damaged backup that is not
	// suspicious still counts, because it makes all older suspicious backups irrelevant.
	if b := s.newestMatching(func(b *Backup) bool { return b.Rung > Failed || b.Suspicious == "" }); b != nil && b.Suspicious != "" {
		return b
	}
	return nil
}

// SuspiciousHint says what to do about a suspicious backup in a store.
func (s *Store) SuspiciousHint(b *Backup) advice.Hint {
	return advice.Hintf("find out why data is missing; to get it back, roll back the whole cluster with %s; "+
		"if the data was deleted on purpose, accept the backup in the store %s: %s",
		advice.Command("etcdha recover --at TIME"), s.Name, advice.Commandf("etcdha snapshot accept %s", b.ID))
}

// checkDataLoss adds a danger if the cluster has lost data. Otherwise it adds a warning for each store whose newest backup is suspicious.
func (j *judgement) checkDataLoss() {
	if j.Lost != nil && j.InSight(j.now) && !j.hasDiverged() {
		j.add(Danger, j.Remedies.Lost(), "%s", j.Lost)
		j.setBrief("the cluster has lost its data")
		j.setTopic(finding.DataLost)
		return
	}

	for i := range j.Stores {
		if b := j.Stores[i].Suspicious(); b != nil {
			j.add(Warning, j.Stores[i].SuspiciousHint(b), "the newest backup in %s is suspicious and is skipped: %s %s",
				j.Stores[i].Name, b.ID, b.Suspicious)
			j.setBrief("the newest backup is suspicious")
		}
	}
}
