package file

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// actAsOwner lets root use a directory from which it is locked out, as on NFS with root_squash. Until done is called, this goroutine
// accesses files as the owner of the directory, or of its nearest visible parent. See setfsuid(2).
func actAsOwner(dir string) (done func()) {
	if os.Geteuid() != 0 {
		return func() {}
	}
	var info unix.Stat_t
	for unix.Stat(dir, &info) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	// access(2) checks the real user, so the answer does not depend on an outer call.
	if info.Uid == 0 || !errors.Is(unix.Access(dir, unix.R_OK|unix.X_OK), unix.EACCES) {
		return func() {}
	}
	runtime.LockOSThread()
	gid, _ := unix.SetfsgidRetGid(int(info.Gid)) // without the capability, the access fails as before
	uid, _ := unix.SetfsuidRetUid(int(info.Uid))
	return func() {
		_, _ = unix.Setfsuid(uid), unix.Setfsgid(gid)
		runtime.UnlockOSThread()
	}
}
