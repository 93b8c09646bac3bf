package snapshot

// ForeignSuspicion returns why a snapshot taken by another tool seems to have lost data, or "" if it does not. The first
// argument describes that snapshot, and the second describes the last trusted snapshot. In both, only ID, Revision,
// TotalKeys and Events need to be set.
//
// Other tools do not record a lineage (which unbroken cluster history a snapshot belongs to), so the snapshot is judged
// like the first backup of a new lineage. However, a slightly lower revision than before is not taken as data loss, because
// snapshots from several members arrive in any order.
func ForeignSuspicion(m, before Manifest) string {
	if 2*m.Revision >= before.Revision && !hasLostMostKeys(&m, &before) {
		return ""
	}

	m.Cluster.Lineage = "new"
	before.Cluster.Lineage = "old"
	return suspicion(&m, &Backup{Manifest: &before}, false)
}
