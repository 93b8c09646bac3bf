package file

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
)

// maxTries limits the retries of a lookup while other processes change the same
// name. Each failed try means that another process made progress.
const maxTries = 100

var (
	errLink     = errors.New("is a symbolic link")
	errSpecial  = errors.New("is not a regular file")
	errReplaced = errors.New("keeps being replaced")
)

// notObjectError returns the error for a path that should be an object, but is not a regular file.
func notObjectError(name string, fi fs.FileInfo) error {
	if fi.IsDir() {
		return fmt.Errorf("%s: %w", name, syscall.EISDIR)
	}
	return fmt.Errorf("%s %w", name, errSpecial)
}

// notDirError returns the error for a path that should be a directory, but is not. The error for a symbolic link has a
// hint, because the user may have created the link on purpose.
func notDirError(name string, fi fs.FileInfo) error {
	if fi.Mode().Type() == fs.ModeSymlink {
		return fail.WithHint(fmt.Errorf("%s %w", name, errLink),
			"symlinks inside a store are not followed: replace the link with a mount, or use its target as a separate store")
	}
	return fmt.Errorf("%s: %w", name, syscall.ENOTDIR)
}

// actAsOwnerOf calls [actAsOwner] for the cluster's directory, which is the first path element of key. The goroutine may
// then access files as that directory's owner, until done is called.
//
// Code outside this package must not run as that owner. So call done before reading from an io.Reader that was passed to
// the store, and before yielding from an iterator.
func (s *Store) actAsOwnerOf(key string) (done func()) {
	cluster, _, _ := strings.Cut(key, "/")
	return actAsOwner(filepath.Join(s.root.Name(), cluster))
}

// openDir opens a directory of the store. The name "." means the store's root. The caller closes the directory.
func (s *Store) openDir(name string) (*os.Root, error) { return s.walkTo(name, openSubdir) }

// makeDir is like openDir, and creates missing directories.
func (s *Store) makeDir(name string) (*os.Root, error) {
	return s.walkTo(name, func(dir *os.Root, element string) (*os.Root, error) {
		below, err := openSubdir(dir, element)
		if !errors.Is(err, fs.ErrNotExist) {
			return below, err
		}

		err = dir.Mkdir(element, dirMode)
		switch {
		case err == nil:
			inheritOwner(dir, element)
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
		return openSubdir(dir, element)
	})
}

// inheritOwner gives a new file the same owner as its directory, if this process runs as root. Otherwise, files from a
// command run by root would be inaccessible to the daemon's user. Errors are ignored, because many network file systems
// do not let root change owners.
func inheritOwner(dir *os.Root, name string) {
	if fi, err := dir.Stat("."); err == nil {
		copyOwner(fi, func(uid, gid int) error { return dir.Lchown(name, uid, gid) })
	}
}

// copyOwner calls chown with the user and group of the parent directory, if this process runs as root.
func copyOwner(parent fs.FileInfo, chown func(uid, gid int) error) {
	if owner := parent.Sys().(*syscall.Stat_t); os.Geteuid() == 0 {
		_ = chown(int(owner.Uid), int(owner.Gid))
	}
}

// walkTo opens a directory of the store by calling step for each path element.
func (s *Store) walkTo(name string, step func(dir *os.Root, element string) (*os.Root, error)) (*os.Root, error) {
	defer s.actAsOwnerOf(name)()
	dir, err := s.root.OpenRoot(".")
	if err != nil || name == "." {
		return dir, err
	}

	for element := range strings.SplitSeq(name, "/") {
		below, err := step(dir, element)
		_ = dir.Close()
		if err != nil {
			return nil, err
		}
		dir = below
	}
	return dir, nil
}

// openSubdir opens a subdirectory of dir without following a symbolic link. To detect a link, it compares the opened
// directory with the result of Lstat. It calls Lstat first, because OpenRoot blocks on a named pipe.
func openSubdir(dir *os.Root, name string) (*os.Root, error) {
	var openErr error
	for range maxTries {
		fi, err := dir.Lstat(name)
		if err != nil {
			return nil, err
		}
		if !fi.IsDir() {
			return nil, notDirError(name, fi)
		}

		var below *os.Root
		below, openErr = dir.OpenRoot(name)
		if openErr != nil {
			continue // the directory may have been replaced since Lstat
		}

		if isSameDir(below, fi) {
			return below, nil
		}
		_ = below.Close()
	}

	return nil, cmp.Or(openErr, fmt.Errorf("%s %w", name, errReplaced))
}

func isSameDir(dir *os.Root, fi fs.FileInfo) bool {
	actual, err := dir.Stat(".")
	return err == nil && os.SameFile(actual, fi)
}

// openFile opens a regular file in dir for reading. It returns [fs.ErrNotExist]
// for anything else, and does not block on a pipe.
func openFile(dir *os.Root, name string) (*os.File, error) {
	for range maxTries {
		fi, err := dir.Lstat(name)
		if err == nil && !fi.Mode().IsRegular() {
			err = fs.ErrNotExist // a directory, or something that Put did not create
		}
		if err != nil {
			return nil, err
		}

		f, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return nil, err
		}

		if actual, err := f.Stat(); err == nil && os.SameFile(actual, fi) {
			return f, nil
		}
		_ = f.Close()
	}

	return nil, fmt.Errorf("%s %w", name, errReplaced)
}

// checkRoot returns an error if the store's directory has been removed. A failed lookup cannot distinguish this case
// from a missing object.
func (s *Store) checkRoot() error {
	defer s.actAsOwnerOf(".")()

	root, err := s.root.Open(".")
	if err != nil {
		return err
	}
	defer root.Close()

	if _, err := root.Readdirnames(1); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// syncDir flushes the entries of dir to disk.
func (s *Store) syncDir(dir *os.Root) error {
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer d.Close()
	return s.sync(d)
}

// syncParents syncs all parents of a directory, so that its path survives a crash. Another Put may have just created
// the directories without having synced them yet.
func (s *Store) syncParents(name string) error {
	for name != "." {
		name = path.Dir(name)
		dir, err := s.openDir(name)
		if err != nil {
			return err
		}

		err = s.syncDir(dir)
		_ = dir.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// removeEmpty removes a directory and its parents as long as they are empty. It
// ignores errors: List does not show empty directories.
func (s *Store) removeEmpty(name string) {
	for ; name != "."; name = path.Dir(name) {
		dir, err := s.openDir(path.Dir(name))
		if err != nil {
			return
		}

		err = removeDir(dir, path.Base(name))
		_ = dir.Close()
		if err != nil {
			return
		}
	}
}

// removeDir removes an empty directory. Unlike [os.Root.Remove], it never removes
// a file. A concurrent Put may have replaced the directory with an object.
func removeDir(dir *os.Root, name string) error {
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer d.Close()
	return unix.Unlinkat(int(d.Fd()), name, unix.AT_REMOVEDIR)
}
