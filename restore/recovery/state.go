package recovery

import (
	"fmt"
	"hash/crc32"
	"time"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// State identifies a cluster, and says how far it has come.
type State struct {
	Cluster  uint64          `json:"cluster"` // 0: the WAL is lost
	Member   uint64          `json:"member"`
	Members  []dbfile.Member `json:"members"`
	Removed  int             `json:"removed,omitempty"` // number of former members, by a db
	Revision int64           `json:"revision"`
	Size     int64           `json:"size"`           // bytes of the db
	Keys     int64           `json:"keys,omitempty"` // 0: not counted

	Storage string `json:"storage,omitempty"` // the storage version of the db

	// UID and InstalledAt are those of the namespace kube-system, which a restore keeps. They are zero without Kubernetes.
	UID         string    `json:"uid,omitempty"`
	InstalledAt time.Time `json:"born,omitzero"`
	// LacksSystem means that the namespace is known to be missing. UID is also zero if it could not be read.
	LacksSystem bool `json:"lacksSystem,omitempty"`
	// DeletedSystem means that the db still has records of the missing namespace.
	DeletedSystem bool `json:"deletedSystem,omitempty"`
	// Users are those of a db with authentication enabled.
	Users []string `json:"users,omitempty"`
	// Empty means that it was not restored, and has only the objects that Kubernetes creates by itself.
	Empty bool `json:"empty,omitempty"`
	// APIServers has the addresses of recent kube-apiservers. The value is false if one has ended.
	APIServers map[string]bool `json:"apiServers,omitempty"`
	// KubeadmServers are the endpoints of kubeadm's etcd.external. In a data directory, only the oldest records are searched.
	KubeadmServers  []string `json:"kubeadmServers,omitempty"`
	KubeadmUnread   bool     `json:"kubeadmUnread,omitempty"` // they are unknown, as in an encrypted ConfigMap
	CertificatesDir string   `json:"-"`                       // of kubeadm; only for the host that has read it
}

// Data are the files of a member.
type Data struct {
	State
	Last    salvage.Position `json:"last"`    // entry of the raft log
	Pending int64            `json:"pending"` // entries that the db does not have yet; each adds at most one revision
	Damage  string           `json:"damage,omitempty"`
	Moved   bool             `json:"moved,omitempty"` // they are in member.lost, where earlier versions put them before a restore
	Busy    bool             `json:"busy,omitempty"`  // etcd is loading or changing them, so that nothing else here is reliable

	Files map[string]string `json:"files,omitempty"` // paths, by their names below member
	Stamp string            `json:"stamp,omitempty"` // of the sizes and times of the files; "": they are in use, and were not checked

	Displaced bool `json:"-"` // they list their member at an address that the host has lost
}

func (d *Data) isSound() bool { return d.Damage == "" && !d.Moved && !d.Displaced }

// RestoredRevision is less than a restore for Kubernetes adds to the revision, and more than a cluster writes between two backups.
const RestoredRevision = restore.KubernetesBump / 2

// Fingerprint names a cluster for people. Unlike its id, it changes when Kubernetes is installed again.
func (s *State) Fingerprint() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Append(nil, s.Cluster, s.UID)))
}

func (s *State) ids() (ids []uint64) {
	for _, m := range s.Members {
		ids = append(ids, m.ID)
	}
	return ids
}

// changes returns how often a member was added or removed.
func (s *State) changes() int { return len(s.Members) + 2*s.Removed }

func (s *State) voters() []dbfile.Member {
	return filter(s.Members, func(m dbfile.Member) bool { return !m.IsLearner })
}

// isMajority reports whether a condition holds for most voters.
func (s *State) isMajority(is func(dbfile.Member) bool) bool {
	return 2*len(filter(s.voters(), is)) > len(s.voters())
}

func (s *State) sameInstallation(other *State) bool { return s.UID != "" && s.UID == other.UID }

func (s *State) otherInstallation(other *State) bool {
	return s.UID != "" && other.UID != "" && s.UID != other.UID
}

// lacksSystemOf reports whether a cluster was bootstrapped again since it had the other state, whatever its ids. A kube-apiserver
// creates kube-system only at startup. If it keeps running, it writes to the empty etcd and does not create the namespace again.
func (s *State) lacksSystemOf(other *State) bool {
	isNew := s.LacksSystem && !s.DeletedSystem && s.Revision < RestoredRevision
	return isNew && other.UID != ""
}

// sameIDs reports whether etcd would take two states for one cluster.
func (s *State) sameIDs(other *State) bool {
	if s.Cluster != 0 && other.Cluster != 0 {
		return s.Cluster == other.Cluster
	}
	return len(s.Members) == 0 || len(other.Members) == 0 || intersect(s.ids(), other.ids())
}

// sameHistory reports whether two states can be of one raft log. Ids do not prove it: an etcd that bootstraps on an empty disk gets its old ones.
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

// outranks reports whether a cluster is kept rather than one of another history. The later of two installations began on empty disks.
func (s *State) outranks(other *State) bool {
	if s.otherInstallation(other) {
		return s.InstalledAt.Before(other.InstalledAt)
	}
	if s.lacksSystemOf(other) || other.lacksSystemOf(s) {
		return other.LacksSystem
	}
	return s.Revision > other.Revision
}

// beganAfter reports whether the cluster began anew after a backup, so that it cannot be the source. A lower revision with other ids does
// not show that: it can have been restored to an earlier moment on purpose. See [View.CheckNotLost].
func (s *State) beganAfter(b *Backup) bool {
	if s.UID != "" {
		return s.InstalledAt.After(b.Started) || s.otherInstallation(b.state())
	}
	return s.lacksSystemOf(b.state()) || s.Cluster == b.Cluster && s.Revision < b.Revision
}

// isOlderThan reports whether a backup has all that these data could give.
func (d *Data) isOlderThan(b *Backup) bool {
	switch {
	case d.UID != "" && d.beganAfter(b), d.lacksSystemOf(b.state()):
		return true
	case d.Cluster == b.Cluster:
		return d.Damage == "" && (b.Last.Compare(d.Last) > 0 || d.Revision+d.Pending < b.Revision)
	}
	return b.Revision-d.Revision >= RestoredRevision
}
