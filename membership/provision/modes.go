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

// withinMode returns a mode without the permissions that limit denies to the group and to others.
func withinMode(mode, limit fs.FileMode) fs.FileMode { return mode &^ (0o077 &^ limit) }

// narrow applies [withinMode]. If etcd itself opens the entry, its user becomes the owner, and so keeps its access.
func (e *Entry) narrow(limit fs.FileMode, isOpenedByEtcd bool) {
	mode := withinMode(e.Mode, limit)
	if mode != e.Mode && isOpenedByEtcd {
		e.IsOfUser = true
	}
	e.Mode = mode
}

// isHidden reports whether a directory keeps other users from a file, or from the target of its links.
func isHidden(name string) bool {
	target, _ := filepath.EvalSymlinks(name) // the caller has just seen it

	for _, start := range []string{name, target} {
		for dir := filepath.Dir(start); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
			if info, err := os.Stat(dir); err == nil && info.Mode()&othersEnter == 0 {
				return true
			}
		}
	}
	return false
}

// ownersOf returns the user and the group of a file, as [nameOf] does.
func ownersOf(ctx context.Context, info fs.FileInfo) (user, group string) {
	owner := info.Sys().(*syscall.Stat_t)
	return nameOf(ctx, "passwd", uint64(owner.Uid)), nameOf(ctx, "group", uint64(owner.Gid))
}
