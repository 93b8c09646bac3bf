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

// notObject returns the error for something that has an object's name and is not
// a regular file.
func notObject(name string, fi fs.FileInfo) error {
	if fi.IsDir() {
		return fmt.Errorf("%s: %w", name, syscall.EISDIR)
	}
	return fmt.Errorf("%s %w", name, errSpecial)
}

// notDir returns the error for something that has a directory's name and is not
// a directory. Somebody may have put a link there on purpose: it gets a hint.
func notDir(name string, fi fs.FileInfo) error {
	if fi.Mode().Type() == fs.ModeSymlink {
		return fail.WithHint(fmt.Errorf("%s %w", name, errLink),
			"symlinks inside a store are not followed: replace the link with a mount, or use its target as a separate store")
	}
	return fmt.Errorf("%s: %w", name, syscall.ENOTDIR)
}

// actFor is [actAsOwner] for the cluster of a key. Readers and iterators of the caller must not run before done is called.
func (s *Store) actFor(key string) (done func()) {
	cluster, _, _ := strings.Cut(key, "/")
	return actAsOwner(filepath.Join(s.root.Name(), cluster))
}

// openDir opens the directory name, "." for the root. The caller closes it.
func (s *Store) openDir(name string) (*os.Root, error) { return s.walkTo(name, openBelow) }

// makeDir is like openDir, and creates missing directories.
func (s *Store) makeDir(name string) (*os.Root, error) {
	return s.walkTo(name, func(dir *os.Root, element string) (*os.Root, error) {
		below, err := openBelow(dir, element)
		if !errors.Is(err, fs.ErrNotExist) {
			return below, err
		}
		switch err := dir.Mkdir(element, dirMode); {
		case err == nil:
			giveToOwner(dir, element)
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
		return openBelow(dir, element)
	})
}

// giveToOwner gives a new file of root to the owner of its directory. Otherwise a command that root runs by hand
// would lock out the user of the daemon. Many network file systems refuse this to root; the error is ignored.
func giveToOwner(dir *os.Root, name string) {
	if fi, err := dir.Stat("."); err == nil {
		giveTo(fi, func(uid, gid int) error { return dir.Lchown(name, uid, gid) })
	}
}

func giveTo(above fs.FileInfo, chown func(uid, gid int) error) {
	if owner := above.Sys().(*syscall.Stat_t); os.Geteuid() == 0 {
		_ = chown(int(owner.Uid), int(owner.Gid))
	}
}

func (s *Store) walkTo(name string, step func(dir *os.Root, element string) (*os.Root, error)) (*os.Root, error) {
	defer s.actFor(name)()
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

// openBelow opens a directory in dir without following a link: it compares the
// opened directory with what Lstat found. It calls Lstat first, because OpenRoot
// blocks on a pipe.
func openBelow(dir *os.Root, name string) (*os.Root, error) {
	var openErr error
	for range maxTries {
		fi, err := dir.Lstat(name)
		if err != nil {
			return nil, err
		}
		if !fi.IsDir() {
			return nil, notDir(name, fi)
		}
		var below *os.Root
		if below, openErr = dir.OpenRoot(name); openErr != nil {
			continue // it may have been replaced
		}
		if isHeld(below, fi) {
			return below, nil
		}
		_ = below.Close()
	}
	return nil, cmp.Or(openErr, fmt.Errorf("%s %w", name, errReplaced))
}

func isHeld(dir *os.Root, fi fs.FileInfo) bool {
	is, err := dir.Stat(".")
	return err == nil && os.SameFile(is, fi)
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
		if is, err := f.Stat(); err == nil && os.SameFile(is, fi) {
			return f, nil
		}
		_ = f.Close()
	}
	return nil, fmt.Errorf("%s %w", name, errReplaced)
}

// alive returns an error if the store's directory was removed. Lookups alone do
// not show that: they only find nothing.
func (s *Store) alive() error {
	defer s.actFor(".")()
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

// syncDir makes the names in dir durable.
func (s *Store) syncDir(dir *os.Root) error {
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer d.Close()
	return s.sync(d)
}

// syncAbove makes the names of a directory and its parents durable. Another Put
// may have created them a moment ago, and not synced them yet.
func (s *Store) syncAbove(name string) error {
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
// a file: an object may have taken the name.
func removeDir(dir *os.Root, name string) error {
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer d.Close()
	return unix.Unlinkat(int(d.Fd()), name, unix.AT_REMOVEDIR)
}
