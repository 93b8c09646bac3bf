package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// CommitKeeping is like Commit, but the file that it replaces stays in the directory, with suffix appended to its name. If
// another file has that name, a number is appended too. CommitKeeping returns the path of the kept file.
//
// After a crash, the old file has at least one of its two names. On a file system without hard links, the final path may
// then be missing.
func (f *File) CommitKeeping(suffix string) (kept string, _ error) {
	return f.commitKeeping(suffix, os.Link)
}

func (f *File) commitKeeping(suffix string, link func(from, to string) error) (kept string, _ error) {
	err := f.commit(func(temp, path string) error {
		name, isLinked, err := nameToKeep(path, suffix)
		if err != nil {
			return fmt.Errorf("keep the old file: %w", err)
		}

		isLinked = isLinked || link(path, name) == nil
		if !isLinked {
			if err := os.Rename(path, name); err != nil {
				return fmt.Errorf("keep the old file: %w", err)
			}
		}

		// The second name must be durable before the first one is replaced.
		err = SyncDir(filepath.Dir(path))
		if err == nil {
			err = os.Rename(temp, path)
		}

		switch {
		case err == nil:
			kept = name
		case !isLinked:
			err = errors.Join(err, os.Rename(name, path))
		}
		return err
	})
	return kept, err
}

// nameToKeep returns an unused name for the file at path. If an interrupted commit has already linked the file to such a
// name, it returns that name, and isLinked is true.
func nameToKeep(path, suffix string) (name string, isLinked bool, _ error) {
	old, err := os.Lstat(path)
	if err != nil {
		return "", false, err
	}

	name = path + suffix
	for number := 2; ; number++ {
		other, err := os.Lstat(name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return name, false, nil
		case err != nil:
			return "", false, err
		case os.SameFile(old, other):
			return name, true, nil
		}
		name = fmt.Sprintf("%s%s.%d", path, suffix, number)
	}
}
