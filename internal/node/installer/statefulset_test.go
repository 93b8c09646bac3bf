package installer

import "testing"

func TestMembersInPods(t *testing.T) {
	for url, want := range map[string]bool{
		"http://etcd-0.etcd.shop.svc:2380":                true,
		"https://etcd-0.etcd.shop.svc.cluster.local:2380": true,
		"https://etcd-0.etcd.shop.svc.corp.example:2380":  true,
		"etcd.shop.svc:2379":                              true,
		"http://etcd.shop.svc.cluster.local.:2379":        true,
		"https://etcd1.svc.example.com:2380":              false,
		"https://e1.prod.dc1.svc.example.com:2380":        false,
		"https://etcd1.svcs:2380":                         false,
		"https://192.0.2.1:2380":                          false,
	} {
		if got := (Commands{}).ForMembersAt(url).InPods(); got != want {
			t.Errorf("%s: in pods: %t, want %t", url, got, want)
		}
	}
}
