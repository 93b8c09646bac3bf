package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/internal/finding"
)

// Lost means that the live cluster lacks data that it had: usually, an etcd was started with its old flags on an empty
// disk, and has bootstrapped a new cluster.
type Lost struct {
	Members  string // whose data are older than the backup
	Revision int64
	Backup   string // id
	Store    string
	Had      int64 // revision of the backup, or of its changes
	InLog    bool  // Had is of the changes

	LacksKubeSystem bool // the backup has that namespace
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

// FindLost decides whether a cluster has lost its data, for the verdict, the alert, the audit and etcdha recover.
//
// It compares the members with stores that were read before them, so that no backup is newer than what was seen of
// the members. The stores must omit the backups that snapshot.Catalog.Whose gives to other clusters. It returns nil if a newer backup
// was accepted, and if the backups have neither the id of the cluster nor the name of a member.
func FindLost(o *Observation, before []Store) *Lost {
	var lost *Lost
	for i := range before {
		s := &before[i]
		b := s.last(func(b *Backup) bool { return b.Suspicious == "" && o.has(b) })
		if b == nil {
			continue
		}
		found := &Lost{Members: o.names(), Revision: o.Revision, Backup: b.ID, Store: s.Name, Had: b.Revision}
		found.LacksKubeSystem = b.KubeSystem && o.LacksKubeSystem
		lacksBackup := b.Revision > o.Revision || found.LacksKubeSystem || s.outgrown(b, o)
		switch {
		case lacksBackup && (lost == nil || b.Revision > lost.Had):
			lost = found
		case lost == nil && s.hasLostChanges(b, o):
			found.Had, found.InLog = o.Restore.Revision, true
			lost = found
		}
	}
	return lost
}

// hasLostChanges reports whether the cluster lacks changes that were captured after a trusted backup. It soon has their revisions
// again, but its capture has then begun a suspicious lineage.
func (s *Store) hasLostChanges(trusted *Backup, o *Observation) bool {
	r := &o.Restore
	isOwn := r.Store == s.Name && r.Backup.ID == trusted.ID && strings.HasPrefix(trusted.Lineage, o.ID+"-")
	if !isOwn || r.Revision <= trusted.Revision {
		return false
	}
	return o.Revision < r.Revision || r.HasBranched
}

// outgrown reports whether the cluster was bootstrapped again after a trusted backup, and has more revisions by now. Package snapshot
// decides in the same way to which lineage a backup belongs. A lineage that was never behind was restored.
func (s *Store) outgrown(trusted *Backup, o *Observation) bool {
	b := s.last(o.has)
	return b != nil && b.Suspicious != "" && strings.HasPrefix(b.Lineage, o.ID+"-") && b.Lineage != trusted.Lineage && b.Revision >= trusted.Revision/2 &&
		slices.ContainsFunc(s.Backups, func(early Backup) bool { return early.Lineage == b.Lineage && early.Revision < trusted.Revision })
}

// has reports whether a backup is of this cluster: by its id or, since a new cluster can have another one, by the name of a
// member. "default" is the name of each etcd that was given none.
func (o *Observation) has(b *Backup) bool {
	return strings.HasPrefix(b.Lineage, o.ID+"-") || slices.ContainsFunc(o.Members, func(m Member) bool {
		return m.Name != "" && m.Name != "default" && slices.Contains(b.Members, m.Name)
	})
}

func (o *Observation) names() string {
	var names []string
	for i := range o.Members {
		names = append(names, o.Members[i].label())
	}
	return cmp.Or(strings.Join(names, ", "), "etcd")
}

// Suspicious returns the newest ordinary backup of the store if it is suspicious, or nil.
func (s *Store) Suspicious() *Backup {
	// A trusted backup that is damaged still shows that the cluster has moved on.
	if b := s.last(func(b *Backup) bool { return b.Rung > Failed || b.Suspicious == "" }); b != nil && b.Suspicious != "" {
		return b
	}
	return nil
}

// SuspiciousHint says what to do about a suspicious backup in a store.
func (s *Store) SuspiciousHint(b *Backup) string {
	return "find out why data is missing; to get it back, roll back the whole cluster with etcdha recover --at TIME; " +
		"if the data was deleted on purpose, accept the backup in the store " + s.Name + ": etcdha snapshot accept " + b.ID
}

// lost judges whether the cluster lacks data, or else the newest backup in a store.
func (j *judgement) lost() {
	if j.Lost != nil && j.InSight(j.now) && !j.torn() {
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
