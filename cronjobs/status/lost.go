package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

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
		return fmt.Sprintf("the cluster has lost its data: it has been bootstrapped again since backup %s in %s, and no newer backup "+
			"has been accepted", l.Backup, l.Store)
	}
	return fmt.Sprintf("the cluster has lost its data: %s has revision %s, but backup %s in %s has revision %s",
		l.Members, humanize.Comma(l.Revision), l.Backup, l.Store, humanize.Comma(l.Had))
}

// LostHint says what to do about [Lost].
//
// Deprecated: use [Remedies.Lost], which names the command that brings the data back.
const LostHint = "if the cluster was restored or created again on purpose: etcdha snapshot save, and then etcdha snapshot accept ID in " +
	"each store; if not, stop the kube-apiservers and this etcd before anything is written, then see docs/disasters.md"

// FindLost compares the cluster with its newest trusted backups, and describes the data that the cluster has lost. It
// returns nil if no data is lost. The verdict, the alert, the audit and etcdha recover all use FindLost.
//
// The caller must read the stores before it observes the members, so that no backup is newer than the observation. The
// caller must also remove other clusters' backups from the stores; snapshot.Catalog.Whose identifies them.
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

// hasLostChanges reports whether the cluster lacks changes that the change log recorded after the given trusted backup.
//
// Right after such a loss, the cluster's revision is lower than the last logged revision. New writes soon hide that sign.
// hasLostChanges therefore also checks a second sign: after a loss, the task that writes the change log starts a new
// lineage (a new series of backups), which is marked as suspicious.
func (s *Store) hasLostChanges(trusted *Backup, o *Observation) bool {
	r := &o.Restore
	isOwn := r.Store == s.Name && r.Backup.ID == trusted.ID && strings.HasPrefix(trusted.Lineage, o.ID+"-")
	if !isOwn || r.Revision <= trusted.Revision {
		return false
	}
	return o.Revision < r.Revision || r.HasBranched
}

// wasBootstrappedAfter reports whether etcd bootstrapped a new, empty cluster after the given trusted backup. It detects
// this even if new writes have since raised the revision above that of the backup.
//
// The evidence is a new lineage (a new series of backups) in which some backup has a lower revision than the trusted
// backup. A new lineage without such a backup comes from a restore. Package snapshot uses the same rule to assign a
// backup to a lineage.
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
// The backup must match the cluster ID or the name of a member, because a new bootstrap can change the ID. The name
// "default" does not count, because every unnamed etcd member has that name.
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

// Suspicious returns the store's newest backup if that backup is suspicious, and nil otherwise. It ignores emergency backups.
func (s *Store) Suspicious() *Backup {
	// Skip a damaged backup only if it is suspicious. A trusted backup ends the search even if it is damaged, because it
	// supersedes all older suspicious backups.
	if b := s.newestMatching(func(b *Backup) bool { return b.Rung > Failed || b.Suspicious == "" }); b != nil && b.Suspicious != "" {
		return b
	}
	return nil
}

// SuspiciousHint says what to do about a suspicious backup in a store.
func (s *Store) SuspiciousHint(b *Backup) string {
	return "find out why data is missing; to get it back, roll back the whole cluster with etcdha recover --at TIME; " +
		"if the data was deleted on purpose, accept the backup in the store " + s.Name + ": etcdha snapshot accept " + b.ID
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
