package snapshot

// ForeignSuspicion returns why a snapshot of another tool may lack the data of its cluster, or "". before is the last trusted one.
// Of each, it reads ID, Revision, TotalKeys and Events.
//
// Such a snapshot does not name its lineage, so it is judged as the first backup of a new one. A revision that is a little lower
// does not count: the snapshots of several members arrive in any order.
func ForeignSuspicion(m, before Manifest) string {
	if 2*m.Revision >= before.Revision && !mostGone(&m, &before) {
		return ""
	}
	m.Cluster.Lineage, before.Cluster.Lineage = "new", "old"
	return suspicion(&m, &Backup{Manifest: &before}, false)
}
