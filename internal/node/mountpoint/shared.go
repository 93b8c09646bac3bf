package mountpoint

import (
	"path/filepath"
	"slices"
)

// Kind is the kind of file system that holds a directory.
type Kind int

// The kinds of file system.
const (
	Root   Kind = iota // the root file system, or an unknown one
	Volume             // another local file system
	Shared             // a network or cluster file system
)

// sharedTypes are the file systems that several hosts can mount.
var sharedTypes = []string{
	"nfs", "nfs4", "cifs", "smb3", "ceph", "9p", "gfs2", "ocfs2", "lustre", "gpfs", "fuse.glusterfs", "fuse.sshfs", "fuse.s3fs",
}

// KindOf returns the kind of file system that holds dir. It follows no symbolic links, because access to a dead mount could hang.
func KindOf(dir string) Kind {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Root
	}

	mounts, _ := readTable() // without a table, the kind is unknown
	return mounts.kindOf(dir)
}

func (t table) kindOf(dir string) Kind {
	switch m := t.visible(dir); {
	case m == nil:
		return Root
	case slices.Contains(sharedTypes, m.FSType):
		return Shared
	case m.Mountpoint != "/":
		return Volume
	}
	return Root
}
