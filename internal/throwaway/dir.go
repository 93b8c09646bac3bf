package throwaway

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

const (
	dirPrefix = datadir.ThrowawayPrefix
	lockName  = "lock"
)

// Dir is a directory with mode 0700 for files that must not outlive the process. If
// the process is killed, the next [Sweep] removes it.
type Dir struct {
	Path string
	lock *os.File // held as long as the process lives
}

// NewDir creates a directory in parent. If parent is empty, the system's temporary directory is used.
func NewDir(parent string) (*Dir, error) {
	path, err := os.MkdirTemp(parent, dirPrefix) // mode 0700
	if err != nil {
		return nil, err
	}

	l, err := lock(path, os.O_CREATE)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	return &Dir{Path: path, lock: l}, nil
}

// Close removes the directory and its contents.
func (d *Dir) Close() error {
	return errors.Join(os.RemoveAll(d.Path), d.lock.Close())
}

// Sweep removes each [Dir] in parent whose process has exited, and returns the removed paths.
func Sweep(parent string) (removed []string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		dir := filepath.Join(parent, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), dirPrefix) || !isAbandoned(dir) {
			continue
		}
		err := os.RemoveAll(dir)
		if err == nil {
			removed = append(removed, dir)
		}
	}
	return removed
}

// isAbandoned reports whether the process that made dir is gone.
func isAbandoned(dir string) bool {
	l, err := lock(dir, 0)
	if errors.Is(err, fs.ErrNotExist) {
		// The lock file is missing. An empty directory is still being set up by its process. A directory with other files
		// is left over from an interrupted removal.
		left, _ := os.ReadDir(dir)
		return len(left) > 0
	}
	if err != nil {
		return false // the process still holds the lock
	}

	_ = l.Close()
	return true
}

// lock takes the lock of a directory.
func lock(dir string, flag int) (*os.File, error) {
	return filelock.Open(filepath.Join(dir, lockName), os.O_RDWR|flag)
}
