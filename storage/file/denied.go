package file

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

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// explainDenied adds a hint to err if access to name was denied. The name is a path below root, the store's directory. Other
// errors are returned unchanged.
func explainDenied(root, name string, err error) error {
	if !errors.Is(err, syscall.EACCES) || !fail.Hint(err).IsZero() {
		return err
	}
	return fail.WithHint(err, "%s", deniedHint(root, name, os.Geteuid()))
}

// deniedHint says why the user with the given uid has no access to name, and which command gives access.
func deniedHint(root, name string, uid int) advice.Hint {
	self := userName(uid)
	culprit, fi := deepestVisible(filepath.Join(root, name))
	if fi == nil {
		return advice.Hintf("check that the user %s has access to %s", self, root)
	}

	owner := int(fi.Sys().(*syscall.Stat_t).Uid)
	facts := fmt.Sprintf("%s has the owner %s and the mode %03o", text.Quote(culprit), userName(owner), fi.Mode().Perm())

	// A parent of the store may hold other data, so advise no command that changes it.
	if !strings.HasPrefix(culprit, root) {
		return advice.Hintf("%s\nlet the user %s enter that directory, or move the store", facts, self)
	}

	needed := fs.FileMode(0o400)
	if fi.IsDir() {
		needed = 0o700
	}

	var commands []string
	if owner != uid {
		commands = append(commands, "chown -R "+text.Quote(self)+" "+text.Quote(root))
	}
	if fi.Mode()&needed != needed {
		commands = append(commands, "chmod -R u+rwX "+text.Quote(root))
	}

	if len(commands) == 0 {
		return advice.Hintf("%s, which allow access\ncheck SELinux or AppArmor, and the permissions on the server of a network share", facts)
	}

	repair := advice.Command(strings.Join(commands, " && "))
	return advice.Hintf("%s, and etcdha runs as %s\nif the store contains only backups, run: %s", facts, self, repair)
}

// deepestVisible returns the path, or else its nearest parent, that exists and can be examined. If a directory on the way denies
// entry, that directory is the result. The FileInfo is nil if nothing can be examined.
func deepestVisible(name string) (string, fs.FileInfo) {
	for {
		fi, err := os.Stat(name)
		if err == nil || name == filepath.Dir(name) {
			return name, fi
		}
		name = filepath.Dir(name)
	}
}

// userName returns the name of a user, or the uid as text if the user has no name.
func userName(uid int) string {
	id := strconv.Itoa(uid)
	if u, err := user.LookupId(id); err == nil {
		return u.Username
	}
	return id
}
