package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// Owner is the owner of a restored data directory. etcd does not start if its service
// user cannot read the files.
type Owner struct{ UID, GID int }

// ParseOwner parses USER or USER:GROUP, as names or numbers.
func ParseOwner(s string) (*Owner, error) {
	name, group, hasGroup := strings.Cut(s, ":")
	u, err := user.Lookup(name)
	if err != nil {
		if _, numErr := parseID(name); numErr != nil {
			return nil, fail.Usagef("--owner: %v", err)
		}
		u = &user.User{Uid: name, Gid: name}
	}

	gid := u.Gid
	if hasGroup {
		gid = group
		if g, err := user.LookupGroup(group); err == nil {
			gid = g.Gid
		}
	}

	o := new(Owner)
	o.UID, err = parseID(u.Uid)
	if err == nil {
		o.GID, err = parseID(gid)
	}
	if err != nil {
		return nil, fail.Usagef("--owner: no group %q", group)
	}

	return o, nil
}

// parseID parses a user or group id. It refuses -1, which chown ignores.
func parseID(s string) (int, error) {
	id, err := strconv.ParseUint(s, 10, 31)
	return int(id), err
}

// defaultOwner returns the user who probably runs etcd on the restored files, for a restore without [Options.Owner]. That is
// the first user other than root among: the owner of the data directory, the owner of old data in it, and
// [Options.ServiceOwner].
//
// It returns nil unless this process runs as root, and can still use the files once it has given them away.
func defaultOwner(o Options) *Owner {
	if os.Getuid() != 0 || !overridesPermissions() {
		return nil
	}

	ofDir := ownerOf(o.DataDir)
	candidates := []*Owner{ofDir, ownerOfOldData(o.DataDir), o.ServiceOwner}
	for _, owner := range candidates {
		if owner != nil && owner.UID != 0 {
			return owner
		}
	}
	return ofDir
}

// ownerOfOldData returns the owner of the member in dataDir, or else of the member that was last set aside there. It returns
// nil if there is neither.
func ownerOfOldData(dataDir string) *Owner {
	if dirs := datadir.MemberDirs(dataDir); len(dirs) > 0 {
		return ownerOf(dirs[0])
	}
	return nil
}

// ownerOf returns the owner of dir or, if dir does not exist, of its nearest existing parent.
func ownerOf(dir string) *Owner {
	for {
		if fi, err := os.Stat(dir); err == nil {
			st := fi.Sys().(*syscall.Stat_t)
			return &Owner{UID: int(st.Uid), GID: int(st.Gid)}
		}

		parent := filepath.Dir(dir)
		if parent == dir {
			return &Owner{UID: os.Getuid(), GID: os.Getgid()}
		}
		dir = parent
	}
}

// chown makes o the owner of path. It does not follow symbolic links.
func (o *Owner) chown(path string) error {
	fi, err := os.Lstat(path)
	if err != nil {
		return err
	}

	st := fi.Sys().(*syscall.Stat_t)
	if int(st.Uid) == o.UID && int(st.Gid) == o.GID {
		return nil
	}

	if err := os.Lchown(path, o.UID, o.GID); err != nil {
		return fail.WithHint(fmt.Errorf("change the owner of %s to uid %d: %w", path, o.UID, err),
			"run the restore as the user of etcd, without --owner; or as root, on a disk where root may change owners")
	}
	return nil
}

// isRefusal reports whether the system does not allow a change of owner or mode, as opposed to a failure of the disk. NFS with
// root_squash and a container without capabilities return EPERM. A user namespace returns EINVAL for a user that it does not map.
func isRefusal(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL)
}
