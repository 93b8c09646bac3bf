package recovercmd

import (
	"testing"

	"github.com/etcdha/etcdha/snapshot"
)

func TestInstallationOfAnotherClusterWithTheSameNameIsIgnored(t *testing.T) {
	of := func(lineage string, o snapshot.Origin) *snapshot.Backup {
		m := &snapshot.Manifest{Kind: snapshot.KindOrdinary, Cluster: snapshot.ClusterRef{Lineage: lineage}, Origin: &o}
		return &snapshot.Backup{Manifest: m}
	}
	own := of("own", snapshot.Origin{Rivals: []string{"rival"}, Unrelated: []string{"unrelated"}})
	for lineage, want := range map[string]bool{"own": false, "restored": false, "rival": true, "unrelated": true} {
		if got := isOfOtherCluster(of(lineage, snapshot.Origin{}), own); got != want {
			t.Errorf("%s is a namesake: %t", lineage, got)
		}
	}
}
