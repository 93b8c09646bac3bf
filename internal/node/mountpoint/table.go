package mountpoint

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// table lists the mounts of this process, including mounts that are hidden by later mounts. See proc_pid_mountinfo(5).
type table []*mountinfo.Info

// readTable reads the mount table of this process. The table is empty if /proc is missing, as in the chroot of a rescue system.
func readTable() (table, error) {
	mounts, err := mountinfo.GetMounts(nil)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return mounts, err
}

// has reports whether any mount is at dir.
func (t table) has(dir string) bool {
	return slices.ContainsFunc(t, func(m *mountinfo.Info) bool { return m.Mountpoint == dir })
}

// isMounted reports whether a mount replaces the contents of dir. It ignores the placeholder of an automounter. It also
// ignores a bind mount of dir onto itself, which systemd creates for ReadWritePaths= and StateDirectory=.
func (t table) isMounted(dir string) bool {
	top := t.visible(dir)
	below := t.visible(filepath.Dir(dir))
	if top == below || top.FSType == "autofs" {
		return false
	}
	if below == nil {
		return true
	}

	// Compare the mount options too. Different btrfs subvolumes have the same device number, and only their options
	// differ.
	sameVolume := top.Major == below.Major && top.Minor == below.Minor && top.VFSOptions == below.VFSOptions
	sameDirectory := top.Root == filepath.Join(below.Root, strings.TrimPrefix(dir, below.Mountpoint))
	return !sameVolume || !sameDirectory
}

// visible returns the mount that provides the files in dir. It returns nil for the root file system of a chroot, which
// is not in the table.
func (t table) visible(dir string) *mountinfo.Info {
	if dir == "/" {
		return t.child(nil, dir)
	}

	top := t.visible(filepath.Dir(dir))
	for next := t.child(top, dir); next != nil; next = t.child(top, dir) {
		top = next
	}
	return top
}

// child returns the mount at dir that has the given parent mount, or nil.
func (t table) child(parent *mountinfo.Info, dir string) *mountinfo.Info {
	for _, m := range t {
		if m.Mountpoint == dir && t.parent(m) == parent {
			return m
		}
	}
	return nil
}

// parent returns the parent mount of child, or nil if the parent is not in the table.
func (t table) parent(child *mountinfo.Info) *mountinfo.Info {
	for _, m := range t {
		if m.ID == child.Parent && m != child {
			return m
		}
	}
	return nil
}
