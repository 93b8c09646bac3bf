package snapshot

// ForeignSuspicion returns why a snapshot taken by another tool may lack the data of its cluster, or "". The second argument
// describes the last trusted snapshot. Both manifests need only ID, Revision, TotalKeys and Events.
//
// Such a snapshot has no lineage, so it is treated as the first backup of a new lineage. A slightly lower revision is
// not suspicious, because snapshots from several members arrive in any order.
func ForeignSuspicion(m, before Manifest) string {
	if 2*m.Revision >= before.Revision && !hasLostMostKeys(&m, &before) {
		return ""
	}

	m.Cluster.Lineage = "new"
	before.Cluster.Lineage = "old"
	return suspicion(&m, &Backup{Manifest: &before}, false)
}
