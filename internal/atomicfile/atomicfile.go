// Package atomicfile writes files atomically and durably: after a crash, a file is complete or does not exist.
//
// A new file is unnamed if the system supports O_TMPFILE. Otherwise it has a temporary name that starts with a dot, so
// that kubelet ignores it in a directory of manifests.
//
// Commit syncs the file, moves it to its final path, and syncs the directory. [WriteFile] and [ReplaceFile] do all
// steps for content that is in memory.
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

// Mode is the default permission of a new file. Only the owner has access, because a snapshot contains every Secret of a
// cluster.
const Mode fs.FileMode = 0o600

// FlushSize is the number of bytes to write between calls of [StartFlush]. This size lets a disk write at full speed.
const FlushSize = 8 << 20

// PacedSize is the number of bytes to pass to each call of [FlushPaced]. At most twice this amount is in flight to the
// disk, which delays another process's fsync by only a few milliseconds.
const PacedSize = 2 << 20

// File is a file that is not yet visible at its final path. Write to the file, and then call Commit or Abort. Abort does
// nothing after Commit, so Abort can be deferred.
type File struct {
	*os.File
	path  string
	temp  string // temporary path, or "" while the file is unnamed
	ended bool
}

// Create starts a file that Commit will place at path. The directory must exist.
func Create(path string) (*File, error) {
	dir := filepath.Dir(path)
	f, err := createUnnamed(dir)
	if err == nil {
		return &File{File: f, path: path}, nil
	}
	if !errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}

	temp := tempName(path)
	f, err = os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, Mode)
	if err != nil {
		return nil, err
	}
	return &File{File: f, path: path, temp: temp}, nil
}

// Scratch creates an unnamed file in a directory. The file disappears when the process ends. On some systems, the file has
// a temporary name until Scratch returns.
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

// Commit makes the file durable and moves it to its final path, replacing any existing file. If Commit fails, the final
// path is unchanged, unless the error message says "the file is complete".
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

// DrainDisk makes the disk flush its own write cache. A virtual disk can have a very large cache. Without DrainDisk, the
// fsync in Commit could then take seconds and block all other fsyncs.
//
// DrainDisk triggers the flush with an fsync of the directory. An fsync of the file would also write all of the file's
// pending data at once. DrainDisk returns only I/O errors. If the file system does not support fsync, Commit reports that
// later.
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

// Sweep removes the temporary files that killed processes have left in a directory. No other process may write to the
// directory during the call.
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

// Sync makes the content of a file durable. Some network file systems do not support fsync. In that case, the error has a hint.
func Sync(f *os.File) error {
	err := f.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return fail.WithHint(err, "this file system does not support fsync, so a crash could lose data: use another file system")
	}
	return err
}

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return Sync(d)
}

// tempName returns a random temporary path in the same directory as the given path. The temporary name does not include
// the final name, which may already have the maximum length.
func tempName(path string) string {
	return filepath.Join(filepath.Dir(path), "."+rand.Text()+".tmp")
}

// MakeParents creates the missing parent directories of a file. The new directories get mode 0755, regardless of the umask.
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
