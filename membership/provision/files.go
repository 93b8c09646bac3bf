package provision

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/etcdha/etcdha/internal/atomicfile"
)

// suffix returns a timestamped suffix for the name of a file that is set aside.
func (l *Local) suffix() string {
	return ".removed-" + l.Control.Now().UTC().Format("20060102T150405Z")
}

// setAside renames files by appending suffix. It skips missing files.
func setAside(suffix string, names ...string) error {
	for _, name := range names {
		err := os.Rename(name, name+suffix)
		if err == nil {
			err = atomicfile.SyncDir(filepath.Dir(name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// writeFile writes a file atomically, and creates missing parent directories.
func writeFile(name string, data []byte, mode fs.FileMode) error {
	if err := atomicfile.MakeParents(name); err != nil {
		return err
	}
	return atomicfile.WriteFile(name, data, atomicfile.Options{Mode: mode})
}
