package file

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// actAsOwner lets root use a directory that denies access to root, as on NFS with root_squash. Until done is called,
// this goroutine accesses files as the directory's owner. If stat fails for the directory, the owner of the nearest
// accessible parent is used. See setfsuid(2).
func actAsOwner(dir string) (done func()) {
	if os.Geteuid() != 0 {
		return func() {}
	}

	var info unix.Stat_t
	for unix.Stat(dir, &info) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}

	// Do nothing if root owns the directory, or if this process is not denied access to it. This test also works in a
	// nested call of actAsOwner: the outer call has changed only the file system IDs, and access(2) checks the real user
	// ID.
	if info.Uid == 0 || !errors.Is(unix.Access(dir, unix.R_OK|unix.X_OK), unix.EACCES) {
		return func() {}
	}

	// Switch this thread to the owner's IDs. If the switch is not permitted, the following file access reports the error.
	runtime.LockOSThread()
	gid, _ := unix.SetfsgidRetGid(int(info.Gid))
	uid, _ := unix.SetfsuidRetUid(int(info.Uid))

	return func() {
		_ = unix.Setfsuid(uid)
		_ = unix.Setfsgid(gid)
		runtime.UnlockOSThread()
	}
}
