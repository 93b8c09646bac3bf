package mountpoint

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Outside returns the path at which this process finds a file of another process, which may run in a container. name is the
// absolute path that the other process uses. Outside returns "" if no mount shows that file here.
func Outside(pid int, name string) string {
	process := filepath.Join("/proc", strconv.Itoa(pid))
	wanted, err := os.Stat(filepath.Join(process, "root", name))
	if err != nil {
		return ""
	}

	ours, _ := readTable() // without a table, only the same path is tried
	for _, candidate := range append([]string{name}, ours.pathsOf(readTableOf(process), name)...) {
		if found, err := os.Stat(candidate); err == nil && os.SameFile(found, wanted) {
			return candidate
		}
	}
	return ""
}

// pathsOf returns the paths at which the mounts in t show the file that has the given name in the other table.
func (t table) pathsOf(other table, name string) (paths []string) {
	theirs := other.visible(filepath.Clean(name))
	if theirs == nil {
		return nil
	}
	inVolume := filepath.Join(theirs.Root, strings.TrimPrefix(filepath.Clean(name), theirs.Mountpoint))

	for _, m := range t {
		rest, err := filepath.Rel(m.Root, inVolume)
		isSameVolume := m.Major == theirs.Major && m.Minor == theirs.Minor
		if isSameVolume && err == nil && filepath.IsLocal(rest) {
			paths = append(paths, filepath.Join(m.Mountpoint, rest))
		}
	}
	return paths
}
