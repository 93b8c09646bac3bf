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

	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// User is the User= of the unit.
const User = "etcdha"

// A takeover gives the service a store that root has written, as snapshot save does before init.
type takeover struct {
	store *os.Root
	// rootUID is 0, except in tests.
	rootUID int
	// uid and gid belong to the service. They are -1 until its user exists.
	uid, gid int
}

// lookupIDs returns the ids of a user, or -1 for both with an error.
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

// NeedsTakeover reports whether [Installer.Prepare] would give a directory and its backups to the service's user.
// It refuses a directory that the service cannot take over, and changes nothing.
func NeedsTakeover(dir string) (bool, error) {
	store, err := os.OpenRoot(dir)
	if err != nil {
		return false, nil // later steps create the directory, or explain the error
	}
	defer store.Close()

	uid, gid, _ := lookupIDs(User) // init adds the user later
	names, err := takeover{store: store, uid: uid, gid: gid}.plan()
	return len(names) > 0, err
}

// run changes the owner of the store and its backups, and reports whether it has done so.
func (t takeover) run() (changed bool, err error) {
	names, err := t.plan()
	if err != nil {
		return false, err
	}

	for _, name := range names {
		err := t.store.Lchown(name, t.uid, t.gid)
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a prune may run
			return false, fail.WithHint(fmt.Errorf("give %s to the user %s: %w", t.store.Name(), User, err),
				"on shared storage, set the owner on the file server. To see the ids, run: id %s", User)
		}
	}
	return len(names) > 0, nil
}

// plan returns the names that change their owner. It returns none if the store's directory is not reserved for root.
//
// Each directory follows its content. The service therefore cannot replace a name that is still to be changed, and an
// interrupted takeover can be repeated.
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

// check refuses a file or directory unless etcdha has written it as root. The owner of the store could replace other
// programs' files, which root relies on.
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

// isInLayout reports whether the first two elements of a path are as in docs/store-format.md.
func (t takeover) isInLayout(name string) bool {
	elements := strings.Split(name, "/")
	switch {
	case name == "." || strings.HasPrefix(name+"/", storage.ProbePrefix):
		return true
	case len(elements) > 1:
		return elements[1] == "jobs" || snapshot.IsLineage(elements[1])
	}

	entries, _ := fs.ReadDir(t.store.FS(), name) // a file has no entries
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return snapshot.IsLineage(e.Name()) })
}

func (t takeover) isOnlyForRoot(info fs.FileInfo) bool {
	return ownerOf(info) == t.rootUID && info.Mode()&0o022 == 0
}

func ownerOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
