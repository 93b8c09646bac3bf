package atomicfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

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

	if err := CheckReplaceable(path); err != nil {
		return err
	}
	return ReplaceName(path, data)
}

// CheckReplaceable returns an error unless path is a regular file with a single hard link.
func CheckReplaceable(path string) error {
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

// ReplaceName is like [ReplaceFile], but affects only the name path: other hard links keep the old content. path must be a
// regular file, and not a symbolic link.
func ReplaceName(path string, data []byte) error {
	f, err := createWith(path, data)
	if err != nil {
		return hintImmutable(err)
	}
	defer f.Abort()

	if err := keepAttributes(f.File, path); err != nil {
		return hintImmutable(err)
	}
	return hintImmutable(f.Commit())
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
