// Package atomicfile writes files atomically and durably: after a crash, a file is complete or does not exist.
//
// A new file has no name if the system supports that, or else a temporary one that starts with a dot. Commit syncs
// the file, gives it its name, and syncs the directory.
package atomicfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/etcdha/etcdha/internal/fail"
)

// Mode of every file written here: a snapshot holds every Secret of a cluster.
const Mode fs.FileMode = 0o600

// FlushSize is how much to write before [StartFlush]. It is enough for a disk to write at full speed.
const FlushSize = 8 << 20

// PacedSize is how much [FlushPaced] should write at a time. Twice as much can be on its way to the disk, for which
// the sync of another process then waits a few milliseconds.
const PacedSize = 2 << 20

// File is a file that has not got its name yet. Write to it, and then call Commit or Abort. Abort after
// Commit does nothing, so that it can be deferred.
type File struct {
	*os.File
	path  string
	temp  string // "" while the file has no name
	ended bool
}

// Create starts a file that Commit will place at path. The directory must exist.
func Create(path string) (*File, error) {
	dir := filepath.Dir(path)
	if f, err := createUnnamed(dir); err == nil {
		return &File{File: f, path: path}, nil
	} else if !errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}
	temp := tempName(path)
	f, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, Mode)
	if err != nil {
		return nil, err
	}
	return &File{File: f, path: path, temp: temp}, nil
}

// Scratch returns a file in dir without a name, which disappears with the process. On some systems, it has a temporary
// name until Scratch returns.
func Scratch(dir string) (*os.File, error) {
	f, err := Create(filepath.Join(dir, "scratch"))
	if err != nil {
		return nil, err
	}
	if f.temp != "" {
		if err := os.Remove(f.temp); err != nil {
			f.Abort()
			return nil, err
		}
	}
	return f.File, nil
}

// Commit makes the file durable and gives it its name. It replaces an existing file. After an error, the file
// at path is unchanged, unless the error says that it is complete.
func (f *File) Commit() error {
	return f.commit(os.Rename)
}

// CommitNew is like Commit, but returns [fs.ErrExist] if path exists.
func (f *File) CommitNew() error {
	return f.commit(func(from, to string) error {
		if err := os.Link(from, to); err != nil {
			return err
		}
		return os.Remove(from)
	})
}

func (f *File) commit(place func(from, to string) error) error {
	defer f.Abort()
	if err := Sync(f.File); err != nil {
		return err
	}
	if f.temp == "" {
		temp := tempName(f.path)
		if err := linkUnnamed(f.File, temp); err != nil {
			return err
		}
		f.temp = temp
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := place(f.temp, f.path); err != nil {
		return err
	}
	f.ended = true
	if err := SyncDir(filepath.Dir(f.path)); err != nil {
		return fmt.Errorf("the file is complete, but may not survive a crash: %w", err)
	}
	return nil
}

// DrainDisk lets the disk store what it has in its own cache. That of a virtual disk can be so large that the sync at
// the end takes seconds, for which all other syncs wait. It syncs the directory, because a sync of the file would write
// all of it at once. The only error is an I/O error: Commit reports a file system that cannot sync.
func (f *File) DrainDisk() error {
	if err := SyncDir(filepath.Dir(f.path)); errors.Is(err, syscall.EIO) {
		return err
	}
	return nil
}

// Abort discards the file.
func (f *File) Abort() {
	if f.ended {
		return
	}
	f.ended = true
	_ = f.Close() // the content is discarded
	if f.temp != "" {
		_ = os.Remove(f.temp)
	}
}

// tempPattern matches what tempName returns.
var tempPattern = regexp.MustCompile(`^\.[A-Z2-7]{26}\.tmp$`)

// Sweep removes the temporary files of killed processes from dir. No other process may write files there at
// the same time.
func Sweep(dir string) error {
	all, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var errs []error
	for _, entry := range all {
		if tempPattern.MatchString(entry.Name()) {
			errs = append(errs, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	return errors.Join(errs...)
}

// Sync makes the content of f durable. Some network file systems do not support that, which the hint of the error says.
func Sync(f *os.File) error {
	err := f.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return fail.WithHint(err, "this file system does not support fsync, so a crash could lose data: use another file system")
	}
	return err
}

// SyncDir makes the names in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return Sync(d)
}

// tempName returns a random temporary name in the same directory. It does not contain the name of the file,
// which may already have the maximum length.
func tempName(path string) string {
	return filepath.Join(filepath.Dir(path), "."+rand.Text()+".tmp")
}

// MakeParents creates the missing directories above a file. Every user can pass them, whatever the umask is.
func MakeParents(name string) error {
	dir := filepath.Dir(name)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := MakeParents(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(dir))
}
