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

// MoveAside renames the member directory in the data directory dir to member.<suffix>. This keeps the old data, and
// lets a new member start in dir.
//
// It returns an unsafe error if etcd has the directory open, and an error that matches [fs.ErrExist] if the new name is
// in use. It does nothing if the member directory is missing, or if that directory has no files and the new name
// already exists.
//
// Remove the unit or manifest of the old etcd first. A removed member exits and is restarted in a loop. Between
// restarts it has no open files, so MoveAside cannot detect it. Its next start, with the original flags and an empty
// directory, would bootstrap a new cluster.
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

// MoveWALAside is like [MoveAside], but renames a WAL directory that is outside the data directory. Call MoveAside
// first, because the WAL identifies the member that owns both directories.
func MoveWALAside(dir, suffix string) error {
	from := filepath.Clean(dir)
	to := from + "." + suffix
	if done, err := movedBefore(from, to); done || err != nil {
		return err
	}

	return rename(filepath.Dir(from), from, to)
}

// movedBefore reports whether there is nothing to move, because an earlier call has moved the data or no data exists.
func movedBefore(from, to string) (bool, error) {
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return true, nil
	} else if err != nil {
		return false, fmt.Errorf("move aside %s: %w", from, err)
	}

	if info, err := os.Lstat(to); err != nil || !info.IsDir() {
		return false, nil // the rename will report any problem with the new name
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

// lockDB takes bbolt's file lock, so that no etcd can open the db. It locks nothing if the db does not exist.
func lockDB(db string) (unlock func(), err error) {
	f, err := filelock.Open(db, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return func() {}, nil
	}
	return func() { _ = f.Close() }, err
}

// rename renames a directory within dir without overwriting anything.
//
// It first reserves the new name with mkdir, because the system call alone would replace an existing empty directory.
// [os.Rename] checks for such a directory, but its check is not atomic.
func rename(dir, from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return fail.WithHint(fmt.Errorf("move aside %s: %w", from, err),
			"nothing was overwritten. The new name would be %s: if that path already exists, inspect it and move it away", to)
	}

	if err := unix.Rename(from, to); err != nil {
		_ = os.Remove(to) // the new directory is still empty
		return fmt.Errorf("move aside %s to %s: %w", from, to, err)
	}

	return atomicfile.SyncDir(dir)
}

// DataOwner returns the id of the member that owns the data directory dir. It returns 0 if dir has no owner or the id
// cannot be read, for example because the WAL is elsewhere.
func DataOwner(dir string) quorum.ID { return WALOwner(datadir.In(dir).WAL) }

// WALOwner returns the id of the member that owns the WAL directory dir. It returns 0 if dir has no owner or the id
// cannot be read.
func WALOwner(dir string) quorum.ID {
	owner, err := datadir.Files{WAL: dir}.Owner()
	if err != nil {
		return 0
	}
	return quorum.ID(owner.Member)
}
