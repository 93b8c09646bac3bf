package mountpoint

import "testing"

func TestKindOfADirectory(t *testing.T) {
	mounts := table{
		{ID: 1, Mountpoint: "/", FSType: "ext4"},
		{ID: 2, Parent: 1, Mountpoint: "/mnt/nfs", FSType: "nfs4"},
		{ID: 3, Parent: 2, Mountpoint: "/mnt/nfs/disk", FSType: "xfs"},
		{ID: 4, Parent: 1, Mountpoint: "/mnt/gluster", FSType: "fuse.glusterfs"},
	}

	for dir, want := range map[string]Kind{
		"/var/backups": Root, "/mnt/nfs/etcd": Shared, "/mnt/nfs/disk/etcd": Volume, "/mnt/gluster": Shared, "/mnt/nfs2": Root,
	} {
		if got := mounts.kindOf(dir); got != want {
			t.Errorf("%s: got the kind %d, want %d", dir, got, want)
		}
	}
}
