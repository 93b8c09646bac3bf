package restore

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/fail"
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

// ownerOf returns the owner of dir. If dir does not exist, it returns the owner that dir should get: the current user
// or, when running as root, the owner of the nearest existing parent.
func ownerOf(dir string) *Owner {
	self := &Owner{UID: os.Getuid(), GID: os.Getgid()}
	if _, err := os.Stat(dir); err != nil && self.UID != 0 {
		return self
	}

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
			"run as root, or set --owner to your own user")
	}
	return nil
}
