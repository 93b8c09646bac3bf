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

// commit syncs everything and moves it into place: first the WAL, if it has a directory of
// its own, then the member.
func (t *target) commit() error {
	for _, root := range []string{filepath.Join(t.stage, "member"), t.walStage} {
		if err := t.finish(root); err != nil {
			return fmt.Errorf("finish data directory: %w", err)
		}
	}
	if datadir.InUse(datadir.In(t.dataDir).DB) { // an etcd has started meanwhile
		return t.holdsMember(0)
	}
	if t.walDir != "" {
		if err := t.place(t.walPath(), t.walDir); err != nil {
			return fmt.Errorf("move the WAL to %s: %w", t.walDir, err)
		}
	}
	if err := t.placeMember(); err != nil {
		t.takeBackWAL()
		return fmt.Errorf("place member: %w", err)
	}
	created := t.created
	t.created = nil
	t.abort()
	if t.walDir != "" {
		created = append(created, t.walDir)
	}
	for _, dir := range append(created, filepath.Join(t.dataDir, "member")) {
		if err := t.sync(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	return nil
}

// placeMember moves the member into the data directory. The directory gets the owner of the member, because etcd writes a
// file into it when it starts. Only root can give it away; others restore for themselves.
func (t *target) placeMember() error {
	dir, err := filepath.EvalSymlinks(t.dataDir)
	if err != nil {
		return err
	}
	before := ownerOf(dir)
	if os.Getuid() == 0 {
		if err := t.owner.take(dir); err != nil {
			return err
		}
	}
	err = t.place(filepath.Join(t.stage, "member"), filepath.Join(dir, "member"))
	if err != nil {
		_ = before.take(dir)
	}
	return err
}

// place moves a directory into place. It replaces an empty one, and sets another one aside if that was requested.
func (t *target) place(from, to string) error {
	err := unix.Rename(from, to) // os.Rename replaces no directory
	if t.suffix == "" || !errors.Is(err, fs.ErrExist) {
		return err
	}
	aside := to + "." + t.suffix
	if err := os.Rename(from, aside); err != nil {
		return err
	}
	if exchange(aside, to) == nil { // a crash leaves the old data in place, or the new ones
		return nil
	}
	for _, move := range [][2]string{{aside, from}, {to, aside}, {from, to}} { // the file system cannot exchange
		if err := os.Rename(move[0], move[1]); err != nil {
			return err
		}
	}
	return nil
}

// takeBackWAL moves the WAL back, because the member could not be moved into place.
func (t *target) takeBackWAL() {
	if t.walDir == "" {
		return
	}
	_ = os.Rename(t.walDir, t.walPath()) // removed with the stage
	if t.suffix != "" && os.Rename(t.walDir+"."+t.suffix, t.walDir) == nil {
		return
	}
	if t.emptyWAL != nil && os.Mkdir(t.walDir, dirMode) == nil {
		st := t.emptyWAL.Sys().(*syscall.Stat_t)
		_ = os.Chown(t.walDir, int(st.Uid), int(st.Gid))
		_ = os.Chmod(t.walDir, t.emptyWAL.Mode())
	}
}

// finish sets the owner and the mode of every file below root, and syncs it.
func (t *target) finish(root string) error {
	if root == "" {
		return nil
	}
	for _, dir := range t.created {
		if err := t.owner.take(dir); err != nil {
			return err
		}
	}
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if err := t.owner.take(path); err != nil {
			return err
		}
		// Some modes that etcd's own code sets depend on the umask.
		mode := atomicfile.Mode
		if d.IsDir() {
			mode = dirMode
		}
		if err := os.Chmod(path, mode); err != nil {
			return err
		}
		return t.sync(path)
	})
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
	return atomicfile.Sync(f)
}
