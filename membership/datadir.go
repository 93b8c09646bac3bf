package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/membership/quorum"
)

// MoveAside renames the member directory in the data directory dir to member.<suffix>. A new member can then start
// there, and the old data are kept. MoveAside returns an unsafe error if an etcd has the directory open, and an error that
// is [fs.ErrExist] if the new name is in use. If there is no member directory, or only one without files next to the
// new name, the work is done already.
//
// Remove the unit or manifest of the old etcd first. A removed member exits, is restarted again and again, and has no
// open files in between. With its first flags and an empty directory, it would bootstrap a new cluster.
func MoveAside(dir, suffix string) error {
	if suffix == "" || strings.ContainsRune(suffix, os.PathSeparator) {
		return fail.Usagef("%q cannot be part of a file name", suffix)
	}
	from := filepath.Join(dir, "member")
	to := from + "." + suffix
	if done, err := movedBefore(from, to); done || err != nil {
		return err
	}
	unlock, err := lockDB(filepath.Join(from, "snap", "db"))
	if errors.Is(err, unix.EWOULDBLOCK) {
		return fail.WithHint(fail.Unsafef("data directory %s is in use by a running etcd", dir),
			"stop that etcd and remove its unit or manifest, so that nothing starts it again")
	}
	if err != nil {
		return fmt.Errorf("move aside %s: %w", from, err)
	}
	defer unlock()
	return rename(dir, from, to)
}

// MoveWALAside renames the WAL directory of a member that has it outside of its data directory, as [MoveAside] does. Call it
// after that: the WAL shows to which member both belong.
func MoveWALAside(dir, suffix string) error {
	from := filepath.Clean(dir)
	to := from + "." + suffix
	if done, err := movedBefore(from, to); done || err != nil {
		return err
	}
	return rename(filepath.Dir(from), from, to)
}

// movedBefore reports whether an earlier call has moved the data, or there is none, so that nothing is left to do.
func movedBefore(from, to string) (bool, error) {
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return true, nil
	} else if err != nil {
		return false, fmt.Errorf("move aside %s: %w", from, err)
	}
	if info, err := os.Lstat(to); err != nil || !info.IsDir() {
		return false, nil // the error of the rename explains it
	}
	files := 0
	err := filepath.WalkDir(from, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files++
		}
		return err
	})
	if err != nil {
		return false, fmt.Errorf("move aside %s: %w", from, err)
	}
	return files == 0, nil
}

// lockDB takes the lock of bbolt, so that no etcd can open the db. Without a db, there is nothing to lock.
func lockDB(db string) (unlock func(), err error) {
	f, err := filelock.Open(db, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	return func() { _ = f.Close() }, err
}

// rename creates the new name before it renames, because a rename alone would replace an empty directory with that
// name. [os.Rename] refuses that, but not if the directory appears at that moment.
func rename(dir, from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return fail.WithHint(fmt.Errorf("move aside %s: %w", from, err),
			"nothing was overwritten. The new name would be %s: if that path already exists, inspect it and move it away", to)
	}
	if err := unix.Rename(from, to); err != nil {
		_ = os.Remove(to) // it is still empty
		return fmt.Errorf("move aside %s to %s: %w", from, to, err)
	}
	return atomicfile.SyncDir(dir)
}

// DataOwner returns the id of the member to which the data directory dir belongs. It returns 0 if there
// is none or if it cannot be read, for example because the WAL is elsewhere.
func DataOwner(dir string) quorum.ID { return WALOwner(datadir.In(dir).WAL) }

// WALOwner returns the id of the member to which a WAL directory belongs, or 0 if there is none or if it cannot be read.
func WALOwner(dir string) quorum.ID {
	owner, err := datadir.Files{WAL: dir}.Owner()
	if err != nil {
		return 0
	}
	return quorum.ID(owner.Member)
}
