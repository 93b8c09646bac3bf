package restorecmd

import (
	"testing"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// etcd 3.5.1 to 3.5.19 omit the name of a promoted learner.
func TestANamelessMemberIsKnownByItsPeerURL(t *testing.T) {
	old := []dbfile.Member{{Name: "m1", PeerURLs: []string{"https://a:2380"}}, {PeerURLs: []string{"https://b:2380"}}}
	for cluster, want := range map[string]bool{
		"m1=https://a:2380,m2=https://b:2380": true,
		"m1=https://a:2380,m2=https://c:2380": false,
		"m3=https://a:2380,m2=https://b:2380": false,
		"m1=https://a:2380":                   false,
	} {
		if got := sameMembers(old, restore.Options{InitialCluster: cluster}); got != want {
			t.Errorf("%s: same members is %t", cluster, got)
		}
	}
}
