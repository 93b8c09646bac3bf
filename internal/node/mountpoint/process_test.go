package mountpoint

import (
	"slices"
	"testing"
)

func TestThePathOfAContainersFile(t *testing.T) {
	host := table{
		{ID: 1, Major: 8, Minor: 1, Root: "/", Mountpoint: "/"},
		{ID: 2, Parent: 1, Major: 8, Minor: 2, Root: "/", Mountpoint: "/srv"},
	}
	container := table{
		{ID: 11, Major: 0, Minor: 40, Root: "/", Mountpoint: "/"},
		{ID: 12, Parent: 11, Major: 8, Minor: 1, Root: "/var/lib/etcd", Mountpoint: "/etcd-data"},
		{ID: 13, Parent: 11, Major: 8, Minor: 2, Root: "/pki", Mountpoint: "/certs"},
	}

	for name, want := range map[string][]string{
		"/etcd-data":    {"/var/lib/etcd"},
		"/etcd-data/":   {"/var/lib/etcd"},
		"/certs/ca.crt": {"/srv/pki/ca.crt"},
		"/in-the-image": nil,
	} {
		if got := host.pathsOf(container, name); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
