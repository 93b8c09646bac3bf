package provision

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Permissions of files and directories.
const (
	ownerOnly   fs.FileMode = 0o700
	groupEnters fs.FileMode = 0o010
	othersEnter fs.FileMode = 0o001
	othersRead  fs.FileMode = 0o004
)

// withinMode clears the group and other permission bits of mode that are not set in limit.
func withinMode(mode, limit fs.FileMode) fs.FileMode { return mode &^ (0o077 &^ limit) }

// narrow clears the group and other permission bits of the entry that are not set in limit. That could lock etcd out of a
// file that it opens. So if the mode of such a file changes, narrow makes the etcd user its owner.
func (e *Entry) narrow(limit fs.FileMode, isOpenedByEtcd bool) {
	mode := withinMode(e.Mode, limit)
	if mode != e.Mode && isOpenedByEtcd {
		e.IsOfUser = true
	}
	e.Mode = mode
}

// isHidden reports whether a parent directory denies other users access to a file, or to the target of a symbolic link.
func isHidden(name string) bool {
	target, _ := filepath.EvalSymlinks(name) // the caller has just checked that the file exists

	for _, start := range []string{name, target} {
		for dir := filepath.Dir(start); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if info, err := os.Stat(dir); err == nil && info.Mode()&othersEnter == 0 {
				return true
			}
		}
	}
	return false
}

// ownersOf returns the names of the user and group that own a file. A name is "" for root.
func ownersOf(ctx context.Context, info fs.FileInfo) (user, group string) {
	owner := info.Sys().(*syscall.Stat_t)
	return nameOf(ctx, "passwd", uint64(owner.Uid)), nameOf(ctx, "group", uint64(owner.Gid))
}
