package hostservice

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// User is the name of the system user that the service runs as.
const User = "etcdha"

// A takeover transfers the ownership of a directory store from root to the service's user. Root owns the store if, for
// example, "snapshot save" was run before "init".
type takeover struct {
	store *os.Root

	// rootUID is the user ID of root. It is 0 except in tests.
	rootUID int

	// uid and gid identify the service's user. They are -1 if the user does not exist yet.
	uid, gid int
}

// lookupIDs returns the user ID and group ID of the named user. On error, both are -1.
func lookupIDs(name string) (uid, gid int, err error) {
	found, err := user.Lookup(name)
	if err != nil {
		return -1, -1, err
	}

	uid, uidErr := strconv.Atoi(found.Uid)
	gid, gidErr := strconv.Atoi(found.Gid)
	if err := errors.Join(uidErr, gidErr); err != nil {
		return -1, -1, err
	}
	return uid, gid, nil
}

// NeedsTakeover reports whether [Installer.Prepare] would make the service's user the owner of dir and the backups in
// it. It returns an error if the change of owner would be refused. It does not modify anything.
func NeedsTakeover(dir string) (bool, error) {
	store, err := os.OpenRoot(dir)
	if err != nil {
		return false, nil // a later step creates the directory or reports the error
	}
	defer store.Close()

	uid, gid, _ := lookupIDs(User) // the user may not exist yet; init creates it later
	names, err := takeover{store: store, uid: uid, gid: gid}.plan()
	return len(names) > 0, err
}

// run changes the owner of the store and its backups, and reports whether anything changed.
func (t takeover) run() (changed bool, err error) {
	names, err := t.plan()
	if err != nil {
		return false, err
	}

	for _, name := range names {
		err := t.store.Lchown(name, t.uid, t.gid)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a concurrent prune may have deleted the file
			return false, fail.WithHint(fmt.Errorf("give %s to the user %s: %w", t.store.Name(), User, err),
				"on shared storage, set the owner on the file server. To see the ids, run: %s", advice.Commandf("id %s", User))
		}
	}
	return len(names) > 0, nil
}

// plan returns the paths whose owner must change. It returns no paths unless the store's directory is writable only by root.
//
// Each directory is listed after its contents. The service's user therefore cannot replace a path that is still waiting
// to be changed, and an interrupted takeover can be repeated.
func (t takeover) plan() (names []string, err error) {
	top, err := t.store.Stat(".")
	if err != nil || t.uid == t.rootUID || !t.isOnlyForRoot(top) {
		return nil, err
	}

	err = fs.WalkDir(t.store.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}

		keepsOwner := clutter.Is(name) || ownerOf(info) == t.uid
		switch {
		case keepsOwner && entry.IsDir():
			return fs.SkipDir
		case keepsOwner:
			return nil
		}

		names = append(names, name)
		return t.check(name, info)
	})
	if err != nil {
		return nil, err
	}

	slices.Reverse(names)
	return names, nil
}

// check returns an error unless the file or directory appears to have been written by etcdha running as root. The store is
// about to be given to the service's user. If it contained files of other programs, that user could replace files that root
// relies on.
func (t takeover) check(name string, info fs.FileInfo) error {
	var problem string
	switch {
	case !info.IsDir() && !info.Mode().IsRegular():
		problem = "is a link or a special file"
	case !t.isInLayout(name):
		problem = "is not part of an etcdha store"
	case !t.isOnlyForRoot(info):
		problem = "is writable by a user other than root"
	default:
		return nil
	}

	dir := t.store.Name()
	err := fail.Unsafef("cannot give %s to the service's user: %s %s", dir, text.Quote(filepath.Join(dir, name)), problem)
	return fail.WithHint(err, "use a new directory as the store, or move %s out of this one", text.Quote(name))
}

// isInLayout reports whether the first two elements of a path match the layout in docs/store-format.md.
func (t takeover) isInLayout(name string) bool {
	elements := strings.Split(name, "/")
	switch {
	case name == "." || strings.HasPrefix(name+"/", storage.ProbePrefix):
		return true
	case len(elements) > 1:
		return elements[1] == "jobs" || snapshot.IsLineage(elements[1])
	}

	entries, _ := fs.ReadDir(t.store.FS(), name) // entries is empty if name is not a directory
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return snapshot.IsLineage(e.Name()) })
}

func (t takeover) isOnlyForRoot(info fs.FileInfo) bool {
	return ownerOf(info) == t.rootUID && info.Mode()&0o022 == 0
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
