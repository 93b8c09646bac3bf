package recovery

import (
	"fmt"
	"hash/crc32"
	"time"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file compares the states of clusters. It decides, for example, whether a data directory shows a cluster that was
// bootstrapped again.

// State describes a cluster's identity, members and revision.
type State struct {
	Cluster  uint64          `json:"cluster"` // 0 if the WAL is lost
	Member   uint64          `json:"member"`
	Members  []dbfile.Member `json:"members"`
	Removed  int             `json:"removed,omitempty"` // number of removed members; set only when read from a db
	Revision int64           `json:"revision"`
	Size     int64           `json:"size"`           // size of the db in bytes
	Keys     int64           `json:"keys,omitempty"` // number of keys; 0 if not counted

	Storage string `json:"storage,omitempty"` // the storage version of the db

	// UID and InstalledAt are the UID and the creation time of the kube-system namespace. A restore preserves both.
	// They are zero if the cluster has no Kubernetes data.
	UID         string    `json:"uid,omitempty"`
	InstalledAt time.Time `json:"born,omitzero"`

	// LacksSystem means that the kube-system namespace is known to be missing. An empty UID does not prove this,
	// because the namespace may be unreadable.
	LacksSystem bool `json:"lacksSystem,omitempty"`

	// DeletedSystem means that kube-system is missing, but the db still has earlier revisions of it.
	DeletedSystem bool `json:"deletedSystem,omitempty"`

	// Users lists the etcd users in the db, if authentication is enabled.
	Users []string `json:"users,omitempty"`

	// Empty means that the cluster was never restored, and has only the objects that Kubernetes creates automatically.
	Empty bool `json:"empty,omitempty"`

	// APIServers has the addresses of recently active kube-apiservers. The value is false for a kube-apiserver that has stopped.
	APIServers map[string]bool `json:"apiServers,omitempty"`

	// KubeadmServers are the endpoints in kubeadm's etcd.external setting. If the State is read from a data directory, only
	// the oldest records of the db are searched for this setting, so it may be missed.
	KubeadmServers []string `json:"kubeadmServers,omitempty"`

	// KubeadmUnread means that KubeadmServers is unknown, for example because kubeadm's ConfigMap is encrypted.
	KubeadmUnread bool `json:"kubeadmUnread,omitempty"`

	// CertificatesDir is kubeadm's certificatesDir setting. It is available only on the host that read the data.
	CertificatesDir string `json:"-"`
}

// Data describes the data directory of a member.
type Data struct {
	State
	Last    salvage.Position `json:"last"`    // the last entry of the raft log
	Pending int64            `json:"pending"` // log entries not yet applied to the db; each adds at most one revision
	Damage  string           `json:"damage,omitempty"`

	// Busy means that etcd is loading or changing the files, so the other fields are unreliable.
	Busy bool `json:"busy,omitempty"`

	// Files maps names relative to the member directory, such as "snap/db", to full paths.
	Files map[string]string `json:"files,omitempty"`

	// Stamp is a hash of the files' sizes and modification times. It is "" if the files are in use and were not checked.
	Stamp string `json:"stamp,omitempty"`

	// Displaced means that the host's address has changed: the member list in the data still has the old address for this
	// host's member.
	Displaced bool `json:"-"`
}

func (d *Data) isSound() bool { return d.Damage == "" && !d.Displaced }

// RestoredRevision is the smallest jump in revision that is taken as evidence of a restore. A restore raises the
// revision by at least twice this amount. Normal writes between two backups raise it by less than this amount.
const RestoredRevision = restore.KubernetesBump / 2

// Fingerprint returns a short identifier of the cluster for messages and flags. Unlike the cluster ID, it changes when
// Kubernetes is reinstalled.
func (s *State) Fingerprint() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Append(nil, s.Cluster, s.UID)))
}

func (s *State) ids() (ids []uint64) {
	for _, m := range s.Members {
		ids = append(ids, m.ID)
	}
	return ids
}

// memberChanges returns how often a member was added or removed.
func (s *State) memberChanges() int { return len(s.Members) + 2*s.Removed }

func (s *State) voters() []dbfile.Member { return dbfile.Voters(s.Members) }

// isMajority reports whether a condition holds for a majority of the voters.
func (s *State) isMajority(is func(dbfile.Member) bool) bool {
	return 2*len(filter(s.voters(), is)) > len(s.voters())
}

func (s *State) sameInstallation(other *State) bool { return s.UID != "" && s.UID == other.UID }

func (s *State) otherInstallation(other *State) bool {
	return s.UID != "" && other.UID != "" && s.UID != other.UID
}

// lacksSystemOf reports whether s lacks the kube-system namespace that the other state has. This shows that etcd was bootstrapped
// again, even if the IDs match.
//
// kube-apiserver creates kube-system only at startup. A kube-apiserver that kept running therefore writes to the empty etcd
// without recreating the namespace.
func (s *State) lacksSystemOf(other *State) bool {
	isNew := s.LacksSystem && !s.DeletedSystem && s.Revision < RestoredRevision
	return isNew && other.UID != ""
}

// sameIDs reports whether etcd would treat the two states as the same cluster.
func (s *State) sameIDs(other *State) bool {
	if s.Cluster != 0 && other.Cluster != 0 {
		return s.Cluster == other.Cluster
	}
	return len(s.Members) == 0 || len(other.Members) == 0 || intersect(s.ids(), other.ids())
}

// sameHistory reports whether two states can come from the same raft log. Equal IDs are not enough, because an etcd
// that bootstraps on an empty disk gets its old IDs again.
func (s *State) sameHistory(other *State) bool {
	if !s.sameIDs(other) || s.Empty != other.Empty || s.otherInstallation(other) {
		return false
	}
	if s.lacksSystemOf(other) || other.lacksSystemOf(s) {
		return false
	}

	isAlone := func(a, b *State) bool {
		return len(a.Members) == 1 && len(b.Members) > 1 && a.Revision < RestoredRevision
	}
	return s.sameInstallation(other) || !isAlone(s, other) && !isAlone(other, s)
}

// outranks reports whether s should be kept in preference to another cluster that has a different history. The older Kubernetes
// installation wins, because the newer installation began on empty disks.
func (s *State) outranks(other *State) bool {
	if s.otherInstallation(other) {
		return s.InstalledAt.Before(other.InstalledAt)
	}
	if s.lacksSystemOf(other) || other.lacksSystemOf(s) {
		return other.LacksSystem
	}
	return s.Revision > other.Revision
}

// beganAfter reports whether the cluster was created from scratch after backup b was taken. A recovery does not use the data
// of such a cluster.
//
// A cluster does not count as newly created merely because it has a different ID and a lower revision than b. The user may
// have restored it to an earlier point in time on purpose. See [View.CheckNotLost].
func (s *State) beganAfter(b *Backup) bool {
	if s.UID != "" {
		return s.InstalledAt.After(b.Started) || s.otherInstallation(b.state())
	}
	return s.lacksSystemOf(b.state()) || s.Cluster == b.Cluster && s.Revision < b.Revision
}

// isOlderThan reports whether the backup supersedes this data, so that the data can be ignored.
func (d *Data) isOlderThan(b *Backup) bool {
	switch {
	case d.UID != "" && d.beganAfter(b), d.lacksSystemOf(b.state()):
		return true
	case d.Cluster == b.Cluster:
		return d.Damage == "" && (b.Last.Compare(d.Last) > 0 || d.Revision+d.Pending < b.Revision)
	}
	return b.Revision-d.Revision >= RestoredRevision
}
