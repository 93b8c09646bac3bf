package mountpoint

import "testing"

func TestWhichDirectoriesAreShared(t *testing.T) {
	mounts := table{
		{ID: 1, Mountpoint: "/", FSType: "ext4"},
		{ID: 2, Parent: 1, Mountpoint: "/mnt/nfs", FSType: "nfs4"},
		{ID: 3, Parent: 2, Mountpoint: "/mnt/nfs/disk", FSType: "xfs"},
		{ID: 4, Parent: 1, Mountpoint: "/mnt/gluster", FSType: "fuse.glusterfs"},
	}

	for dir, want := range map[string]bool{
		"/var/backups": false, "/mnt/nfs/etcd": true, "/mnt/nfs/disk/etcd": false, "/mnt/gluster": true, "/mnt/nfs2": false,
	} {
		if got := mounts.isShared(dir); got != want {
			t.Errorf("%s: got %t, want %t", dir, got, want)
		}
	}
}
