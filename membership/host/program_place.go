package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// programDirs are the usual directories for programs that no package owns. The second one serves hosts with a read-only /usr.
var programDirs = []string{"/usr/local/bin", "/opt/bin"}

// unsuitableDirs belong to packages, do not survive a reboot, or are hidden from services.
var unsuitableDirs = []string{"/bin/", "/sbin/", "/usr/bin/", "/usr/sbin/", "/dev/", "/run/", "/tmp/", "/var/tmp/", "/root/", "/home/"}

// ProgramPaths returns the paths at which a program may be installed, in order of preference. like is the path of the program on
// the host that it is copied from, or "".
func ProgramPaths(name, like string) (paths []string) {
	dirs := programDirs
	isUnsuitable := slices.ContainsFunc(unsuitableDirs, func(dir string) bool { return strings.HasPrefix(like, dir) })
	if filepath.IsAbs(like) && !isUnsuitable {
		dirs = slices.Concat([]string{filepath.Dir(like)}, dirs)
	}

	for _, dir := range dirs {
		if path := filepath.Join(dir, name); !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// PlaceProgram returns the first of [ProgramPaths] that this host can write.
func PlaceProgram(name, like string) (string, error) {
	paths := ProgramPaths(name, like)
	for _, path := range paths {
		if !IsOnReadOnlyDisk(path) {
			return path, nil
		}
	}

	return "", fail.WithHint(fmt.Errorf("cannot install %s on a read-only file system: %s", name, strings.Join(paths, ", ")),
		"make one of these directories writable on that host, and repeat the command")
}

// IsOnReadOnlyDisk reports whether a file cannot be created or replaced, because its file system is read-only. Its directory need
// not exist.
func IsOnReadOnlyDisk(name string) bool {
	dir := filepath.Dir(name)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && dir != name {
		return IsOnReadOnlyDisk(dir)
	}
	return isReadOnly(dir)
}
