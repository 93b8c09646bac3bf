package systemdunit

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// unitDirs are the directories of system units, by descending priority: systemd.unit(5), UNIT
// FILE LOAD PATH.
var unitDirs = []string{
	"/etc/systemd/system.control",
	"/run/systemd/system.control",
	"/run/systemd/transient",
	"/run/systemd/generator.early",
	"/etc/systemd/system",
	"/etc/systemd/system.attached",
	"/run/systemd/system",
	"/run/systemd/system.attached",
	"/run/systemd/generator",
	"/usr/local/lib/systemd/system",
	"/usr/lib/systemd/system",
	"/lib/systemd/system",
	"/run/systemd/generator.late",
}

// InstallDirs returns the directories where administrators and packages install units, by descending priority. It omits
// the directories that systemd manages itself.
func InstallDirs() []string {
	return slices.DeleteFunc(slices.Clone(unitDirs), func(dir string) bool { return path.Base(dir) != "system" })
}

// Find returns the path of a unit such as "etcd.service". It returns "" if the unit is missing or masked by a symlink.
func (h Host) Find(unit string) string {
	searchPath := hierarchy{host: h, dirs: unitDirs}
	if file, ok := searchPath.find(unit); ok && !searchPath.isMasked(file) {
		return file
	}
	return ""
}

// hierarchy is the search path for the files of a unit.
type hierarchy struct {
	host Host
	root string   // root directory of an OS image, or "" for the host itself
	dirs []string // directories to search, each prefixed with root
}

// hierarchyOf returns the search path that contains dir. If dir is not one of systemd's unit directories, the search
// path consists of dir alone.
func hierarchyOf(host Host, dir string) hierarchy {
	h := hierarchy{host: host}
	own := ""
	for _, d := range unitDirs {
		if strings.HasSuffix(dir, d) && len(d) > len(own) {
			own = d
		}
	}
	if own == "" {
		h.dirs = []string{dir}
		return h
	}

	h.root = strings.TrimSuffix(dir, own)
	for _, d := range unitDirs {
		h.dirs = append(h.dirs, h.root+d)
	}
	return h
}

// fsName converts an absolute path to a name in an [fs.FS].
func fsName(name string) string { return cmp.Or(strings.TrimPrefix(path.Clean(name), "/"), ".") }

// exists reports whether name is an existing file or a symlink to /dev/null.
func (h hierarchy) exists(name string) bool {
	_, err := fs.Stat(h.host.FS, fsName(name))
	return err == nil || h.isMasked(name)
}

// isMasked reports whether a unit or drop-in is a link to /dev/null.
func (h hierarchy) isMasked(name string) bool {
	target, err := fs.ReadLink(h.host.FS, fsName(name))
	return err == nil && target == "/dev/null"
}

// isSameFile reports whether two paths are the same file, for example because /lib is a link.
func (h hierarchy) isSameFile(a, b string) bool {
	if a == b {
		return true
	}

	as, errA := fs.Stat(h.host.FS, fsName(a))
	bs, errB := fs.Stat(h.host.FS, fsName(b))
	return errA == nil && errB == nil && os.SameFile(as, bs)
}

// find returns the path of a unit's main file. For an instance such as "a@b.service", it falls back to the template's file.
func (h hierarchy) find(unit string) (string, bool) {
	for _, name := range []string{unit, templateOf(unit)} {
		for _, dir := range h.dirs {
			if full := path.Join(dir, name); name != "" && h.exists(full) {
				return full, true
			}
		}
	}
	return "", false
}

// cutType splits "a.timer" into "a" and ".timer". A unit that is neither a timer nor a mount is read as a service.
func cutType(unit string) (name, suffix string) {
	suffix = path.Ext(unit)
	if sections[suffix] == "" {
		suffix = ".service"
	}
	return strings.TrimSuffix(unit, suffix), suffix
}

// templateOf returns "a@.service" for "a@b.service", and "" for a unit without an instance.
func templateOf(unit string) string {
	name, suffix := cutType(unit)
	prefix, instance, ok := strings.Cut(name, "@")
	if !ok || instance == "" {
		return ""
	}
	return prefix + "@" + suffix
}

// parentPrefix returns the next shorter name whose drop-ins also apply to a unit, or "" if there is none. For
// "a-b-c.service", it returns "a-b-.service".
func parentPrefix(unit string) string {
	name, suffix := cutType(unit)
	prefix, instance, at := strings.Cut(name, "@")
	dash := strings.LastIndexByte(strings.TrimSuffix(prefix, "-"), '-')
	switch {
	case dash < 0:
		return ""
	case at:
		return prefix[:dash+1] + "@" + instance + suffix
	}
	return prefix[:dash+1] + suffix
}

// dropins returns the drop-ins of a unit in the order in which systemd reads them. If several drop-ins have the same
// name, the first directory wins, even if its drop-in is masked.
func (h hierarchy) dropins(unit string) (all []string, err error) {
	var dirs []string
	for _, dir := range h.dirs {
		for name := unit; name != ""; name = parentPrefix(name) {
			dirs = append(dirs, path.Join(dir, name+".d"))
			if template := templateOf(name); template != "" {
				dirs = append(dirs, path.Join(dir, template+".d"))
			}
		}
	}

	// Directories such as service.d apply to all units of a type, and have the lowest priority.
	_, suffix := cutType(unit)
	for _, dir := range h.dirs {
		dirs = append(dirs, path.Join(dir, suffix[1:]+".d"))
	}

	byName := map[string]string{}
	for _, dir := range dirs {
		names, dirErr := h.filesIn(dir)
		err = cmp.Or(err, dirErr)
		for _, name := range names {
			if byName[name] == "" && strings.HasSuffix(name, ".conf") && !strings.HasPrefix(name, ".") {
				byName[name] = path.Join(dir, name)
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if !h.isMasked(byName[name]) {
			all = append(all, byName[name])
		}
	}

	return all, err
}

// filesIn returns the names of the files in a directory, including files that exist only in [Host.Changed]. The
// directory may be missing.
func (h hierarchy) filesIn(dir string) (names []string, err error) {
	for name := range h.host.Changed {
		if path.Dir(name) == dir {
			names = append(names, path.Base(name))
		}
	}

	entries, err := fs.ReadDir(h.host.FS, fsName(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return names, nil
	}
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}
