package preview

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/kubeobject"
)

// Volume is a persistent volume that is bound to different claims in the snapshot and in the present cluster.
type Volume struct {
	Name  string // the PersistentVolume's name in the snapshot
	Claim string // the claim in the snapshot, as NAMESPACE/NAME
	Now   string // the claim in the present cluster

	uid string // the claim's UID
}

// addVolume records the claim of a PersistentVolume. Volumes are identified by their underlying storage, because
// different PersistentVolumes can refer to the same storage. Volumes that several nodes may use are skipped, because
// they can have several claims.
func (c *contents) addVolume(value []byte) {
	var v corev1.PersistentVolume
	if kubeobject.Decode(value, &v) != nil || v.Spec.ClaimRef == nil || slices.ContainsFunc(v.Spec.AccessModes, isShared) {
		return
	}

	claim := v.Spec.ClaimRef
	c.volumes[storageID(&v)] = Volume{Name: v.Name, Claim: claim.Namespace + "/" + claim.Name, uid: string(claim.UID)}
}

func isShared(mode corev1.PersistentVolumeAccessMode) bool {
	return mode == corev1.ReadWriteMany || mode == corev1.ReadOnlyMany
}

// storageID identifies the underlying storage of a PersistentVolume.
func storageID(v *corev1.PersistentVolume) string {
	if csi := v.Spec.CSI; csi != nil {
		return csi.Driver + "\x00" + csi.VolumeHandle
	}
	// Include the node affinity, because the same local path is a different volume on each node.
	return v.Spec.PersistentVolumeSource.String() + v.Spec.NodeAffinity.String()
}

// claimedTwice returns the volumes whose claim has changed since the snapshot, sorted by name.
func claimedTwice(baseline, now map[string]Volume) []Volume {
	var twice []Volume
	for id, v := range baseline {
		if other, ok := now[id]; ok && other.uid != v.uid {
			v.Now = other.Claim
			twice = append(twice, v)
		}
	}

	slices.SortFunc(twice, func(a, b Volume) int { return cmp.Compare(a.Name, b.Name) })
	return twice
}
