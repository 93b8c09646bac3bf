package host

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyRootCanUseTheReserveOfADisk(t *testing.T) {
	for user, want := range map[string]uint64{"root": 1 << 30, "": 1 << 30, "etcd": 0} {
		if got := freeBytesFor(user, &unix.Statfs_t{Bsize: 4096, Bfree: 4096 + 1<<18}); got != want {
			t.Errorf("%q has %d bytes, want %d", user, got, want)
		}
	}
}
