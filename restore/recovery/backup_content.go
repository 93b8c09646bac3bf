package recovery

import (
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// This file decides whether a recovery must fetch the backup to learn what it contains.

// Content describes what a backup contains. It is available once the backup has been fetched and verified.
type Content struct {
	State
	KubernetesCAs []string `json:"kubernetesCAs,omitempty"` // fingerprints of public keys

	KeptFiles []string        `json:"keptFiles,omitempty"` // names of the host files; empty if they are unreadable
	HostKeys  clusterkeys.Set `json:"hostKeys,omitempty"`  // the cluster keys found in the host files
	FilesErr  string          `json:"filesErr,omitempty"`  // why the host files cannot be read

	// KeysIn is the ID of an earlier backup that has the cluster keys. It is set only if this backup lacks some keys.
	KeysIn string `json:"keysIn,omitempty"`

	// KubeadmKeys names the host file that decrypts kubeadm's ConfigMaps, if they are encrypted.
	KubeadmKeys string `json:"kubeadmKeys,omitempty"`

	// Encryption lists the encryption-at-rest keys in use, and whether the host files provide them.
	Encryption []kubernetes.KeyUse `json:"encryption,omitempty"`
}

// state returns what is known about the data in the backup. Until it is fetched, that is only its cluster, revision and size.
func (b *Backup) state() *State {
	s := State{Revision: b.Revision, Size: b.Size}
	if b.Content != nil {
		s = b.Content.State
	}
	s.Cluster = b.Cluster
	return &s
}

// NeedsContent reports whether the backup must be fetched before a plan can be made. The backup is not needed if the hosts
// belong to the cluster that was backed up, and that cluster can continue with the data on its hosts.
func (v *View) NeedsContent() bool {
	if v.Rollback != nil {
		return true
	}

	s := v.sourceOnHosts()
	needsKubeadmConfig := s.state.KubeadmUnread && len(v.Target) > 0
	if v.mayBeWiped(s.state) || needsKubeadmConfig {
		return true
	}
	return !s.canUseOwnData() || s.state.Cluster != v.Backup.Cluster || len(v.where(v.isBare)) > 0
}

// mayBeWiped reports whether a cluster may have lost its kube-system namespace. A namespace that seems to be missing has
// two possible causes: the data was lost, or the cluster uses another key prefix. The backup's manifest normally tells the
// two apart, because it records whether the namespace was found. Manifests from earlier etcdha versions lack that record,
// so the content of such a backup must be read.
func (v *View) mayBeWiped(s *State) bool {
	b := v.Backup
	isBehind := b.IsKubernetes && s.Revision < b.Revision
	return s.LacksSystem && (b.KubeSystem || isBehind)
}
