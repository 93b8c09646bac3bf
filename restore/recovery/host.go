// Package recovery brings back a control plane whose etcd is lost, on all of its hosts.
//
// [View.Next] is a pure function of what every host shows: it returns the next step, whose lines are those of the runbook, or none if the control
// plane serves. Nothing is remembered, so that the same call continues after a crash, a lost connection or Ctrl-C.
//
// These rules always hold:
//
//   - The cluster comes back with its newest data. Those of an etcd that has founded a cluster on an empty disk do not count, see [State].
//   - No etcd starts that could found a cluster, and no kube-apiserver uses two clusters.
//   - Nothing is deleted. Old data get another name.
//
// It is not offered to other programs: see docs/testing.md.
package recovery

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Host is what a host of the control plane shows.
type Host struct {
	At        string    `json:"-"` // destination of ssh; "": this host
	Wanted    bool      `json:"-"` // the user has named it
	Aliases   []string  `json:"-"` // names by which it was reached
	Name      string    `json:"name"`
	Addresses []string  `json:"addresses"`
	Clock     time.Time `json:"clock"`
	Free      int64     `json:"free"` // bytes on the disk of etcd
	Etcd      Etcd      `json:"etcd"`
	APIServer APIServer `json:"apiServer"`
	Invalid   string    `json:"invalid,omitempty"` // why a manifest of the control plane cannot be used; "": all can
	Expired   []string  `json:"expired,omitempty"` // certificates of both that are not valid now
	Kubeadm   Kubeadm   `json:"kubeadm"`

	Backup    *Backup     `json:"backup,omitempty"`    // the newest one that it can read and that is not suspicious
	BackupErr string      `json:"backupErr,omitempty"` // why it can read none
	Others    []Neighbour `json:"others,omitempty"`    // hosts of the control plane by its data, the backup and its settings
}

// Kubeadm is what a host has of kubeadm.
type Kubeadm struct {
	Program      bool `json:"program"`
	Authorities  bool `json:"authorities"`  // the CAs, with their keys
	Certificates bool `json:"certificates"` // of kube-apiserver and of its connection to etcd
	Kubelet      bool `json:"kubelet"`      // its kubeconfig and its settings
	Embedded     bool `json:"embedded"`     // kubelet renews a certificate, but its kubeconfig embeds another one
}

// Neighbour is a host that is named in data or settings.
type Neighbour struct {
	Address   string `json:"address"`             // or a DNS name
	Member    string `json:"member,omitempty"`    // name of its member of etcd; "": it has none
	APIServer bool   `json:"apiServer,omitempty"` // it runs one
	Setting   bool   `json:"setting,omitempty"`   // only settings name it, which can be those of long ago
}

// Etcd is the etcd of a host.
type Etcd struct {
	Service    string   `json:"service"` // a form of --render; "" if nothing on the host says how etcd is started
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	DataDir    string   `json:"dataDir"`
	WALDir     string   `json:"walDir,omitempty"` // if it is not in DataDir
	Owner      string   `json:"owner,omitempty"`  // UID:GID of DataDir

	Enabled  bool   `json:"enabled"`         // it runs, or would be started again
	Aside    bool   `json:"aside,omitempty"` // it runs without its manifest, until kubelet notices that
	Serves   *State `json:"serves,omitempty"`
	Learner  bool   `json:"learner,omitempty"`
	Alarm    string `json:"alarm,omitempty"`    // of the cluster, such as NOSPACE
	Unmarked bool   `json:"unmarked,omitempty"` // it serves Kubernetes, which has no Node of this host with the label of the control plane

	Data *Data `json:"data,omitempty"` // in DataDir
	Kept *Data `json:"kept,omitempty"` // in [runbook.Aside]: a recovery was interrupted before it had restored them
}

// APIServer is the kube-apiserver of a host.
type APIServer struct {
	File    string   `json:"file"` // "" if the host has none
	Servers []string `json:"servers"`
	Stacked bool     `json:"stacked"`         // it uses the etcd of its own host
	Enabled bool     `json:"enabled"`         // it runs, or would be started again
	Aside   bool     `json:"aside,omitempty"` // it runs without its manifest, until kubelet notices that
	Ready   bool     `json:"ready"`
}

// Backup is a backup in the store.
type Backup struct {
	ID       string           `json:"id"`
	Name     string           `json:"name"` // of the cluster in the store
	Cluster  uint64           `json:"cluster"`
	Started  time.Time        `json:"started"`
	Revision int64            `json:"revision"`
	Last     salvage.Position `json:"last"`
	Members  []string         `json:"members"`        // names
	Size     int64            `json:"size"`           // bytes of the db
	Keys     []string         `json:"keys,omitempty"` // that decrypt it; none: it is not encrypted
	Opens    bool             `json:"opens"`          // with the identities that were given
	Files    bool             `json:"files"`          // it keeps files of a host
	Log      Log              `json:"log"`
}

// State is how far a cluster has come.
type State struct {
	Cluster  uint64          `json:"cluster"`
	Member   uint64          `json:"member"`
	Members  []dbfile.Member `json:"members"`
	Revision int64           `json:"revision"`

	// Born is when the namespace kube-system was created. A restore keeps it. A cluster that an etcd has founded on an empty disk has a later
	// one. Zero: not known.
	Born time.Time `json:"born,omitzero"`
}

// Data are the data of a member that does not serve.
type Data struct {
	State
	Last    salvage.Position `json:"last"`    // entry of the raft log
	Written time.Time        `json:"written"` // about when the last entry was written
	Pending int64            `json:"pending"` // entries that the db does not have yet; each adds at most one revision
	Damage  string           `json:"damage,omitempty"`
	Verdict salvage.Verdict  `json:"verdict,omitempty"` // of a salvage of these data alone; "": they are in use
	Busy    bool             `json:"busy,omitempty"`    // etcd changes them, so that they could not be read just now
}

// voters returns the ids of the voters.
func (s *State) voters() (ids []uint64) {
	for _, m := range s.Members {
		if !m.IsLearner {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// sameHistory reports whether two states can be of one cluster. Ids do not show it: a member that founds a cluster on an empty disk can get its old ones.
func (s *State) sameHistory(other *State) bool {
	alone := func(a, b *State) bool { return len(a.Members) == 1 && len(b.Members) > 1 }
	known := !s.Born.IsZero() && !other.Born.IsZero()
	return s.Cluster == other.Cluster && !s.isYounger(other) && !other.isYounger(s) && (known || !alone(s, other) && !alone(other, s))
}

// isYounger reports whether this cluster was founded on empty disks after the other one: Kubernetes was installed later, or not yet.
func (s *State) isYounger(other *State) bool {
	if s.Born.IsZero() {
		return !other.Born.IsZero() && s.Revision < other.Revision
	}
	return !other.Born.IsZero() && s.Born.After(other.Born)
}

// lacks reports whether a backup has data that were lost before this cluster began. Without Kubernetes, nothing shows that of a cluster with other ids:
// it can have been restored to an earlier revision on purpose.
func (s *State) lacks(b *Backup) bool {
	switch {
	case b == nil:
		return false
	case !s.Born.IsZero():
		return s.Born.After(b.Started)
	}
	return s.Cluster == b.Cluster && s.Revision < b.Revision
}

// lacks reports whether a backup is newer than these data.
func (d *Data) lacks(b *Backup) bool {
	switch {
	case b == nil:
		return false
	case d.State.lacks(b):
		return true
	case d.Cluster == b.Cluster:
		return b.Last.Compare(d.Last) > 0
	}
	mayBeKubernetes := !d.Born.IsZero() || d.Damage != ""
	return mayBeKubernetes && d.Revision < b.Revision // a restore for Kubernetes raises it
}

// is reports whether the host has an address or a name.
func (h *Host) is(address string) bool {
	named := address == h.At && h.At != "" || address == h.Name || slices.Contains(h.Aliases, address)
	return named || slices.Contains(h.Addresses, address) || slices.Contains(etcdclient.Hosts(h.Etcd.PeerURLs...), address)
}
