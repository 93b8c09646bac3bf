package jobs

import (
	"testing"

	"github.com/etcdha/etcdha/snapshot"
)

// The clone of a running machine has the lineage and the term of its original.
func TestOwnershipIsCheckedForEachNewBackup(t *testing.T) {
	first, next := &snapshot.Backup{Manifest: &snapshot.Manifest{ID: "1"}}, &snapshot.Backup{Manifest: &snapshot.Manifest{ID: "2"}}
	o := &ownership{Ownership: snapshot.Ownership{Newest: first}, checked: map[string]bool{first.ID: true}}
	all, later := []*snapshot.Backup{first, next}, o.checkedAt.Add(ownerPeriod)
	if !o.covers(all[:1], later) || !o.covers(all, o.checkedAt) {
		t.Error("the cluster is asked without need")
	}
	if o.covers(all, later) {
		t.Error("a new backup is never compared with the cluster")
	}
	first.Suspicious = "has 1 key"
	if o.covers(all[:1], later) {
		t.Error("a cluster that seems to have lost its data does not look for the original")
	}
}
