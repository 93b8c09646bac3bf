package mountpoint

import (
	"path/filepath"
	"slices"
	"strings"
)

// sharedTypes are the file systems that several hosts can mount. FUSE, which mostly serves the same purpose, has a type for each driver.
var sharedTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "9p", "virtiofs", "gfs2", "ocfs2", "lustre", "gpfs"}

// IsShared reports whether dir is known to be on a network or cluster file system. It blocks if that file system hangs.
func IsShared(dir string) bool {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil || !filepath.IsAbs(dir) {
		return false
	}

	mounts, _ := readTable() // without a table, the type is unknown
	return mounts.isShared(dir)
}

func (t table) isShared(dir string) bool {
	m := t.visible(dir)
	return m != nil && (slices.Contains(sharedTypes, m.FSType) || strings.HasPrefix(m.FSType, "fuse."))
}
