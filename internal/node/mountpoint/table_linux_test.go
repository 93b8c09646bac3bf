package mountpoint

import (
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
)

// These mounts need privileges or drivers that a test may lack. The scripts in e2e/testdata/host make the others.
func TestIsMounted(t *testing.T) {
	const (
		root   = "2 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
		autofs = "3 2 0:40 / /mnt/nas rw - autofs systemd-1 rw,direct\n"
		btrfs  = "2 1 0:30 /@ / rw - btrfs /dev/sda1 rw,subvolid=256\n"
	)
	for _, test := range []struct {
		name, table string
		want        bool
	}{
		{"an automount that has failed", root + autofs, false},
		{"an automount that has worked", root + autofs + "4 3 0:41 / /mnt/nas rw - nfs4 nas:/ rw", true},
		{"a nested subvolume", btrfs + "3 2 0:30 /@/mnt/nas /mnt/nas rw - btrfs /dev/sda1 rw,subvolid=257", true},
		{"a sandbox on btrfs", btrfs + "3 2 0:30 /@/mnt/nas /mnt/nas rw - btrfs /dev/sda1 rw,subvolid=256", false},
		{"a chroot with the share", "4 2 0:41 / /mnt/nas rw - nfs4 nas:/ rw", true},
		{"a chroot without it", "4 2 0:5 / /proc rw - proc proc rw", false},
		{"a root that is its own parent", "1 1 0:2 / / rw - rootfs rootfs rw\n4 1 0:41 / /mnt/nas rw - nfs4 nas:/ rw", true},
	} {
		mounts, err := mountinfo.GetMountsFromReader(strings.NewReader(test.table), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := table(mounts).isMounted("/mnt/nas"); got != test.want {
			t.Errorf("%s: mounted is %t, want %t", test.name, got, test.want)
		}
	}
}
