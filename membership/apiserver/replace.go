package apiserver

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
)

// ReplaceFile atomically and durably replaces the content of a file. It preserves the owner, group, mode and extended
// attributes, such as the SELinux context. It follows symbolic links. It refuses a file with several hard links,
// because only one link would get the new content.
func ReplaceFile(path string, data []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}

	if err := checkReplaceable(path); err != nil {
		return err
	}
	return replace(path, data)
}

// checkReplaceable returns an error unless path is a regular file with a single hard link.
func checkReplaceable(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}

	if !info.Mode().IsRegular() {
		return fail.Unsafef("%s is not a regular file", path)
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink > 1 {
		return fail.WithHint(fail.Unsafef("%s has %d hard links, and only one of them would be updated", path, stat.Nlink),
			"replace the hard link with a copy: copy the file with cp -p, then move the copy over the original with mv")
	}
	return nil
}

// replace writes a temporary file and renames it to path. The temporary name starts with
// a dot, so that kubelet ignores it.
func replace(path string, data []byte) error {
	return hintImmutable(writeDurably(path, data, func(f *atomicfile.File) error {
		if err := keepAttributes(f.File, path); err != nil {
			return err
		}
		return f.Commit()
	}))
}

// hintImmutable adds a hint about immutable files to an "operation not permitted" error.
func hintImmutable(err error) error {
	if errors.Is(err, syscall.EPERM) {
		return fail.WithHint(err,
			"check with lsattr whether the file or its directory is immutable. If so, clear the attribute with chattr -i")
	}
	return err
}

// keepAttributes copies owner, mode and extended attributes from the file at path.
func keepAttributes(f *os.File, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}

	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		if err := f.Chown(int(stat.Uid), int(stat.Gid)); err != nil {
			return fmt.Errorf("cannot preserve the owner of %s: %w", path, err)
		}
	}
	if err := f.Chmod(info.Mode().Perm()); err != nil {
		return fmt.Errorf("cannot preserve the permissions of %s: %w", path, err)
	}

	return keepExtended(f, path)
}

// spareName returns a random hidden path in the same directory as path. A hard link there preserves the old file during a change.
func spareName(path string) string {
	return filepath.Join(filepath.Dir(path), "."+rand.Text()+".old")
}
