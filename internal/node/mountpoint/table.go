package mountpoint

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// table has the mounts of this process, including mounts that others cover. See proc_pid_mountinfo(5).
type table []*mountinfo.Info

// readTable returns an empty table if /proc is missing, as in the chroot of a rescue system.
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

// isMounted reports whether a mount at dir shows other files than the directory below it. The placeholder of an automounter does not.
// Neither does a bind mount of dir onto itself, which systemd makes for ReadWritePaths= and StateDirectory=.
func (t table) isMounted(dir string) bool {
	top, below := t.visible(dir), t.visible(filepath.Dir(dir))
	if top == below || top.FSType == "autofs" {
		return false
	}
	if below == nil {
		return true
	}
	// The options distinguish the subvolumes of btrfs, which share a device.
	sameVolume := top.Major == below.Major && top.Minor == below.Minor && top.VFSOptions == below.VFSOptions
	sameDirectory := top.Root == filepath.Join(below.Root, strings.TrimPrefix(dir, below.Mountpoint))
	return !sameVolume || !sameDirectory
}

// visible returns the mount that has the files of dir. It returns nil for the root of a chroot, which the table lacks.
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

// child returns the mount at dir that lies directly on parent, or nil.
func (t table) child(parent *mountinfo.Info, dir string) *mountinfo.Info {
	for _, m := range t {
		if m.Mountpoint == dir && t.parent(m) == parent {
			return m
		}
	}
	return nil
}

// parent returns the mount on which child lies, or nil if the table lacks it.
func (t table) parent(child *mountinfo.Info) *mountinfo.Info {
	for _, m := range t {
		if m.ID == child.Parent && m != child {
			return m
		}
	}
	return nil
}
