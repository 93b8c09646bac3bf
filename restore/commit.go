package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// commit syncs the staged files and moves them into place. If the WAL has its own directory, it is moved before the
// member directory.
func (t *target) commit() error {
	for _, root := range []string{filepath.Join(t.stage, "member"), t.walStage} {
		if err := t.finish(root); err != nil {
			return fmt.Errorf("finish data directory: %w", err)
		}
	}

	// An etcd may have started in the data directory during the restore.
	if datadir.InUse(datadir.In(t.dataDir).DB) {
		return t.existingMemberError(0)
	}

	if t.walDir != "" {
		if err := t.place(t.walPath(), t.walDir); err != nil {
			return fmt.Errorf("move the WAL to %s: %w", t.walDir, err)
		}
	}

	if err := t.placeMember(); err != nil {
		t.rollBackWAL()
		return fmt.Errorf("place member: %w", err)
	}

	// Remove the staging directories, but keep the parent directories that the restore has created.
	created := t.created
	t.created = nil
	t.abort()

	// Make the new directory entries durable.
	if t.walDir != "" {
		created = append(created, t.walDir)
	}
	for _, dir := range append(created, filepath.Join(t.dataDir, "member")) {
		// A directory that this user may write but not read cannot be synced.
		if err := t.sync(filepath.Dir(dir)); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}

	return nil
}

// placeMember moves the staged member directory into the data directory.
//
// etcd writes a file into the data directory when it starts. So if this process runs as root, placeMember gives the data
// directory the same owner as the member directory. A process without root skips this: it cannot change owners, and
// restores only for its own user.
func (t *target) placeMember() error {
	dir, err := filepath.EvalSymlinks(t.dataDir)
	if err != nil {
		return err
	}

	before := ownerOf(dir)
	if os.Getuid() == 0 {
		if err := t.chown(dir); err != nil {
			return err
		}
	}

	err = t.place(filepath.Join(t.stage, "member"), filepath.Join(dir, "member"))
	if err != nil {
		_ = before.chown(dir)
	}
	return err
}

// place moves a directory to its destination. An empty destination is replaced. A destination with files is set
// aside if [Options.SetAside] is set, and is an error otherwise.
func (t *target) place(from, to string) error {
	err := unix.Rename(from, to) // os.Rename refuses to replace a directory
	if t.suffix == "" || !errors.Is(err, fs.ErrExist) {
		return err
	}

	// Swap the directories atomically, so that a crash leaves either the old or the new data in place.
	aside := to + "." + t.suffix
	if err := os.Rename(from, aside); err != nil {
		return err
	}
	if exchange(aside, to) == nil {
		return nil
	}

	// The file system does not support an atomic swap. Fall back to plain renames.
	for _, move := range [][2]string{{aside, from}, {to, aside}, {from, to}} {
		if err := os.Rename(move[0], move[1]); err != nil {
			return err
		}
	}

	return nil
}

// rollBackWAL undoes the move of the WAL directory. commit calls it if the member could not be moved into place.
func (t *target) rollBackWAL() {
	if t.walDir == "" {
		return // the renames below would fail, but must not even be tried with paths relative to the working directory
	}

	_ = os.Rename(t.walDir, t.walPath()) // abort removes the staged WAL later
	if t.suffix != "" && os.Rename(t.walDir+"."+t.suffix, t.walDir) == nil {
		return
	}

	// Re-create the empty directory that the new WAL had replaced.
	if t.emptyWAL != nil && os.Mkdir(t.walDir, dirMode) == nil {
		st := t.emptyWAL.Sys().(*syscall.Stat_t)
		_ = os.Chown(t.walDir, int(st.Uid), int(st.Gid))
		_ = os.Chmod(t.walDir, t.emptyWAL.Mode())
	}
}

// finish sets the owner and the mode of every file below root, and syncs the files.
func (t *target) finish(root string) error {
	if root == "" {
		return nil
	}

	for _, dir := range t.created {
		if err := t.chown(dir); err != nil {
			return err
		}
	}

	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		if err := t.chown(path); err != nil {
			return err
		}

		// Set every mode explicitly, because some modes that etcd's code sets depend on the umask.
		mode := atomicfile.Mode
		if d.IsDir() {
			mode = dirMode
		}
		// Some file systems, such as SMB shares, take all modes from their mount options.
		if err := os.Chmod(path, mode); err != nil && !isRefusal(err) {
			return err
		}

		return t.sync(path)
	})
}

// chown gives path to the owner of the restored files. If the caller has not named that owner, a refusal is not an error.
func (t *target) chown(path string) error {
	if t.owner == nil {
		return nil
	}

	err := t.owner.chown(path)
	if !t.isOwnerRequired && isRefusal(err) {
		return nil
	}
	return err
}

// sync syncs a file or a directory.
func (t *target) sync(path string) error {
	if t.noSync {
		return nil
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	return t.fsync(f)
}
