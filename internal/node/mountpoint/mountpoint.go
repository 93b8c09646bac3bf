// Package mountpoint detects that the file system of a directory is not mounted. Such a directory looks empty, and new
// files in it fill the parent file system.
//
// The package accesses only the file systems along the directory's path, so an unrelated network share that hangs
// cannot block it.
package mountpoint

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Check returns an error with a hint if dir is on a file system that fstab or systemd defines, but that is not mounted.
// dir need not exist. Check blocks if the file system of dir hangs. It returns nil on systems other than Linux, and if
// /proc is missing.
func Check(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil || runtime.GOOS != "linux" {
		return err
	}

	// Enter the directory to trigger any automounter.
	_, _ = os.Stat(dir + "/.")
	_, visited := resolve(dir, func(string) bool { return true })

	mounts, err := readTable()
	if err != nil {
		return fmt.Errorf("read the mounts: %w", err)
	}
	if len(mounts) == 0 {
		return nil
	}

	// Resolve symlinks in fstab's mount points without accessing unrelated mounts, which may hang.
	inFstab := fstabPoints()
	for i, point := range inFstab {
		inFstab[i], _ = resolve(point, func(at string) bool { return slices.Contains(visited, at) || !mounts.has(at) })
	}

	for _, at := range visited {
		if mounts.isMounted(at) {
			continue
		}

		if slices.Contains(inFstab, at) {
			return fail.WithHint(fmt.Errorf("%s is listed in %s, but is not mounted", at, fstab),
				"mount it; if its disk is lost, remove its fstab entry")
		}
		if file := unitFile(at); file != "" {
			return fail.WithHint(fmt.Errorf("nothing is mounted on %s, but systemd has the mount unit %s for it", at, file),
				"start that unit; if the disk that it mounts is lost, remove or mask the unit")
		}
	}

	return nil
}

// maxLinks is the number of symbolic links that Linux follows in one path.
const maxLinks = 40

// resolve follows the symbolic links in an absolute path, including dangling links. visited lists the directories along
// the path, except for the root. Both results are empty if mayAccess returns false for any path element.
func resolve(path string, mayAccess func(string) bool) (resolved string, visited []string) {
	resolved = "/"
	for links := 0; path != ""; {
		var element string
		element, path, _ = strings.Cut(path, "/")
		next := filepath.Join(resolved, element)
		if next == "/" {
			resolved = next
			continue
		}
		if !mayAccess(next) {
			return "", nil
		}

		target, err := os.Readlink(next)
		if err != nil || links == maxLinks {
			resolved = next
			visited = append(visited, next)
			continue
		}

		links++
		path = target + "/" + path
		if filepath.IsAbs(target) {
			resolved = "/"
		}
	}

	return resolved, visited
}
