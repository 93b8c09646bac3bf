// Package file keeps objects in a directory of a POSIX file system.
//
// A key is a path below the directory. Put writes an object under a temporary
// name that starts with a dot, syncs it, links it to its own name, and syncs the
// directory. The link fails if the name exists. Paths are opened one element at
// a time, so that no symbolic link is followed, not even one that replaces a
// directory at that moment. Only the path of the store itself may contain links.
package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/storage"
)

const (
	fileMode fs.FileMode = 0o600
	dirMode  fs.FileMode = 0o700
)

// Store keeps objects as files in a directory. It implements [storage.Store], [storage.Ranger], [storage.Sweeper] and
// [storage.Clock].
type Store struct {
	root *os.Root
	url  string

	// Tests replace these calls to make them fail.
	sync func(f *os.File) error
	link func(dir *os.Root, from, to string) error
}

// Kind describes stores that are directories.
var Kind = storage.Kind{
	Scheme:  "file",
	Example: "/var/backups/etcd",
	Parse: func(u *url.URL) (shortURL, placeURL string, err error) {
		dir, err := directory(u)
		return urlOf(dir), urlOf(dir), err
	},
	Opener: func(storage.OpenOptions) storage.Opener { return Open },
}

// directory returns the absolute path in a file URL.
func directory(u *url.URL) (string, error) {
	hasAuthority := u.Host != "" || u.User != nil
	hasSuffix := u.RawQuery != "" || u.Fragment != ""
	if hasAuthority || hasSuffix || u.Path == "" {
		return "", errors.New("a directory store must have the form file:///path or /path")
	}
	return filepath.Abs(u.Path)
}

func urlOf(dir string) string { return (&url.URL{Scheme: "file", Path: dir}).String() }

// Open opens the store in the directory that a file URL names. If create is true, a missing directory is created. Its
// parents are not created, because a missing parent may mean that a file system is not mounted.
//
// On Linux, Open returns [storage.ErrUnavailable] if the path crosses a mount point that is configured but not mounted.
// It looks for mount points in /etc/fstab and in systemd mount units.
func Open(_ context.Context, u *url.URL, create bool) (storage.Store, error) {
	dir, err := directory(u)
	if err != nil {
		return nil, unavailable(err)
	}
	if err := mountpoint.Check(dir); err != nil {
		return nil, unavailable(err)
	}

	defer actAsOwner(dir)()

	if create {
		err := makeRoot(dir)
		if errors.Is(err, syscall.EACCES) {
			return nil, fail.WithHint(unavailable(err), "choose another directory, or create it as root: %s",
				advice.Commandf("install -d -m 700 -o %s %s", userName(os.Geteuid()), text.Quote(dir)))
		}
		if err != nil {
			return nil, openError(dir, err)
		}
	}

	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, openError(dir, err)
	}

	// Check the mount again, because it may have been unmounted in the meantime. A later unmount does no harm: the open
	// directory stays bound to its file system.
	if err := mountpoint.Check(dir); err != nil {
		_ = root.Close()
		return nil, unavailable(err)
	}

	return &Store{root: root, url: urlOf(dir), sync: (*os.File).Sync, link: (*os.Root).Link}, nil
}

// makeRoot creates dir durably if it is missing.
func makeRoot(dir string) error {
	if err := os.Mkdir(dir, dirMode); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return nil
		}
		return err
	}

	parent, err := os.Open(filepath.Dir(dir))
	if err != nil {
		return err
	}
	defer parent.Close()

	if fi, err := parent.Stat(); err == nil {
		copyOwner(fi, func(uid, gid int) error { return os.Lchown(dir, uid, gid) })
	}
	return parent.Sync()
}

// openError returns the error for a store that cannot be opened.
func openError(dir string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fail.WithHint(unavailable(err), "mount the file system, or create the directory once: %s",
			advice.Command("mkdir -p -m 700 "+text.Quote(dir)))
	}
	return explainDenied(dir, ".", unavailable(err))
}

func unavailable(err error) error {
	err = fmt.Errorf("%w: %w", storage.ErrUnavailable, err)

	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op == "sync" && isUnsupported(err) {
		return fail.WithHint(err, "this file system does not support fsync, so a crash could lose a backup: use another file system")
	}
	return err
}

func (s *Store) String() string { return s.url }

// Open opens the object's file.
func (s *Store) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if err := storage.CheckKey(key); err != nil {
		return nil, err
	}

	f, err := s.open(ctx, key)
	switch {
	case err == nil:
		return f, nil
	case s.isNotExist(err):
		return nil, fmt.Errorf("open %s: %w", key, storage.ErrNotExist)
	default:
		return nil, fmt.Errorf("open %s: %w", key, explainDenied(s.root.Name(), key, err))
	}
}

// ReadRange implements [storage.Ranger].
func (s *Store) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	r, err := s.Open(ctx, key)
	if err != nil {
		return err
	}
	defer r.Close()

	if _, err := r.(*os.File).ReadAt(p, offset); err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	return nil
}

func (s *Store) open(ctx context.Context, key string) (*os.File, error) {
	defer s.actAsOwnerOf(key)()

	if err := ctx.Err(); err != nil {
		return nil, err
	}

	dir, err := s.openDir(path.Dir(key))
	if err != nil {
		return nil, unavailable(err)
	}
	defer dir.Close()

	f, err := openFile(dir, path.Base(key))
	if err != nil {
		return nil, unavailable(err)
	}
	return f, nil
}

// Delete removes the object's file, and its directories if they are empty.
func (s *Store) Delete(ctx context.Context, key string) error {
	if err := storage.CheckKey(key); err != nil {
		return err
	}
	if err := s.delete(ctx, key); err != nil && !s.isNotExist(err) {
		return fmt.Errorf("delete %s: %w", key, explainDenied(s.root.Name(), path.Dir(key), err))
	}
	return nil
}

func (s *Store) delete(ctx context.Context, key string) error {
	defer s.actAsOwnerOf(key)()

	if err := ctx.Err(); err != nil {
		return err
	}

	dir, err := s.openDir(path.Dir(key))
	if err != nil {
		return unavailable(err)
	}
	defer dir.Close()

	fi, err := dir.Lstat(path.Base(key))
	if ctx.Err() != nil { // Lstat may have blocked for hours on an unresponsive mount
		return ctx.Err()
	}

	if err == nil && fi.Mode().IsRegular() { // Put creates only regular files
		err = dir.Remove(path.Base(key))
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = s.checkRoot()
	}
	if err != nil {
		return unavailable(err)
	}

	// Sync the directory even if the object was already missing. An earlier Delete may have removed the file, and then
	// failed to sync.
	if err := s.syncDir(dir); err != nil {
		return unavailable(err)
	}

	s.removeEmpty(path.Dir(key))
	return nil
}

// isNotExist reports whether err means that an object does not exist. This includes the case that a parent of the
// object is a file instead of a directory. It returns false if the store's own directory is gone.
func (s *Store) isNotExist(err error) bool {
	return (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)) && s.checkRoot() == nil
}
