// Package mountpoint notices that the file system of a directory is not mounted. Such a directory looks empty, and its new files
// fill the disk below.
//
// It touches only the file systems on the way to the directory, so that the dead server of another share cannot block it.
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

// Check returns an error with a hint if the path to dir leads through a mount point of fstab or systemd that is not mounted. dir need
// not exist. Check blocks if the file system of dir hangs. It returns nil on other systems than Linux, and without /proc.
func Check(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil || runtime.GOOS != "linux" {
		return err
	}
	_, _ = os.Stat(dir + "/.") // An automounter acts only when its directory is entered.
	_, visited := resolve(dir, func(string) bool { return true })
	mounts, err := readTable()
	if err != nil {
		return fmt.Errorf("read the mounts: %w", err)
	}
	if len(mounts) == 0 {
		return nil
	}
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

// resolve follows the symbolic links in an absolute path, including links whose targets are missing. It also returns the directories
// on the way, without the root. It returns nothing if mayTouch refuses one of them.
func resolve(path string, mayTouch func(string) bool) (resolved string, visited []string) {
	resolved = "/"
	for links := 0; path != ""; {
		var element string
		element, path, _ = strings.Cut(path, "/")
		next := filepath.Join(resolved, element)
		if next == "/" {
			resolved = next
			continue
		}
		if !mayTouch(next) {
			return "", nil
		}
		target, err := os.Readlink(next)
		if err != nil || links == maxLinks {
			resolved, visited = next, append(visited, next)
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
