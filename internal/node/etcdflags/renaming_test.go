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
