package provision

import (
	"strings"
	"testing"
)

func TestTheDataOfANewMemberIsNotInTheStorageOfARuntime(t *testing.T) {
	id := strings.Repeat("5a", 32)

	for path, want := range map[string]string{
		"/srv/etcd":                          "/srv/etcd",
		"/mnt/volumes/etcd":                  "/mnt/volumes/etcd",
		"/var/lib/docker/volumes/etcd/_data": "/var/lib/etcd/data",
		"/var/lib/containers/storage/volumes/etcd/_data/m1":                                 "/var/lib/etcd/data",
		"/var/lib/docker/overlay2/" + id + "/merged/etcd-data":                              "/var/lib/etcd/data",
		"/run/containerd/io.containerd.runtime.v2.task/default/" + id + "/rootfs/etcd-data": "/var/lib/etcd/data",
	} {
		got := onHost([]string{"--data-dir=/etcd-data"}, func(string) string { return path })
		if len(got) != 1 || got[0] != "--data-dir="+want {
			t.Errorf("%s: got %q, want the directory %s", path, got, want)
		}
	}
}
