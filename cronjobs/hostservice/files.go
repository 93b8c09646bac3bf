package hostservice

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// File permissions.
const (
	secretMode fs.FileMode = 0o600
	publicMode fs.FileMode = 0o644
)

// CreateFile creates a file atomically. If the file already exists, CreateFile succeeds only if the content is the
// same. It never overwrites a file.
func CreateFile(name, content string, mode fs.FileMode) error {
	switch existing, err := textfile.Read(name); {
	case err == nil && string(existing) == content:
		return nil
	case err == nil:
		return fail.WithHint(fail.Unsafef("%s already exists, and its content is different", name),
			"init never overwrites files: remove that file if it is outdated")
	}

	// New directories get an execute bit for each read bit in mode.
	if err := os.MkdirAll(filepath.Dir(name), mode|mode&0o444>>2); err != nil {
		return err
	}
	return atomicfile.WriteFile(name, []byte(content), atomicfile.Options{Mode: mode, NoClobber: true})
}

// replaceDated atomically replaces a secret file, and then sets its modification time.
func replaceDated(name string, content []byte, at time.Time) error {
	if err := replaceFile(name, content, secretMode); err != nil {
		return err
	}
	return os.Chtimes(name, time.Time{}, at)
}

// replaceFile creates or replaces a file atomically.
func replaceFile(name string, content []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), mode|0o100); err != nil {
		return err
	}
	return atomicfile.WriteFile(name, content, atomicfile.Options{Mode: mode})
}

// modTime returns the modification time of a file, or the zero time if the file is missing.
func modTime(name string) time.Time {
	info, err := os.Stat(name)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func isDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}
