package etcdflags

import "testing"

func TestPathOfANewMember(t *testing.T) {
	r := Renaming{From: Names{"192.0.2.1", "etcd1", "node1"}, To: Names{"192.0.2.4", "etcd4", "node1-new"}}

	for old, want := range map[string]string{
		"/ssl/192.0.2.1.pem":    "/ssl/192.0.2.4.pem",
		"/ssl/member-etcd1.pem": "/ssl/member-etcd4.pem",
		"/data/node1/etcd":      "/data/node1-new/etcd",
		"/data/node1-new/etcd":  "/data/node1-new/etcd",
		"/data/node10/etcd":     "/data/node10/etcd",
	} {
		if got := r.Path(old); got != want {
			t.Errorf("%s becomes %s, want %s", old, got, want)
		}
	}
}

func TestPathOnTheHostOfAnotherMember(t *testing.T) {
	r := BetweenMembers("m1", []string{"https://db1.example:2380"}, "m2", []string{"https://db2.example:2380"})

	for old, want := range map[string]string{
		"/var/lib/etcd":          "/var/lib/etcd",
		"/var/lib/etcd/m1":       "/var/lib/etcd/m2",
		"m1.etcd":                "m2.etcd",
		"/data/db1/etcd":         "/data/db2/etcd",
		"/data/db1.example/etcd": "/data/db2.example/etcd",
	} {
		if got := r.Path(old); got != want {
			t.Errorf("%s becomes %s, want %s", old, got, want)
		}
	}
}
