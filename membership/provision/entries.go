package provision

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// writtenList has a line for each file of a new member that was not on the host, so that it can be taken back.
	writtenList = "/var/lib/etcdha-new-member"
	// originalSuffix is for a file of the host that one of those has replaced.
	originalSuffix = ".before-etcdha"
)

func written() []string {
	list, _ := textfile.Read(writtenList) // most hosts have none
	return strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' })
}

// create creates the entries and sets their owners. It skips an existing parent directory unless its path contains "etcd".
func (m Member) create(ctx context.Context, entries []Entry) error {
	for _, e := range entries {
		if e.IsParent && exists(e.Path) && !isOfEtcd(e.Path) {
			continue
		}
		if err := e.create(); err != nil {
			return err
		}
		owner := ""
		if e.IsOfUser {
			owner = m.User
		}
		if e.IsOfGroup {
			owner += ":" + m.Group
		}
		if owner == "" {
			continue
		}
		if err := run(ctx, "chown", owner, e.Path); err != nil {
			return err
		}
	}
	return nil
}

func (e Entry) create() error {
	info, missing := os.Stat(e.Path)
	switch {
	case e.Mode == 0:
		return host.WriteFile(e.Path, string(e.Content))
	case e.Content != nil:
		return e.replace()
	case missing == nil && isOfEtcd(e.Path): // its mode may be all that hides a password
		return os.Chmod(e.Path, info.Mode()&^(0o007&^e.Mode))
	case missing == nil:
		return nil
	case !e.Mode.IsDir():
		return writeFile(e.Path, nil, e.Mode)
	}
	if err := atomicfile.MakeParents(e.Path); err != nil {
		return err
	}
	if err := os.Mkdir(e.Path, 0o700); err != nil {
		return err
	}
	return os.Chmod(e.Path, e.Mode)
}

func (e Entry) replace() error {
	if list := written(); !slices.Contains(list, e.Path) {
		if err := setAside(originalSuffix, e.Path); err != nil {
			return err
		}
		if err := writeFile(writtenList, []byte(strings.Join(append(list, e.Path), "\n")), 0o600); err != nil {
			return err
		}
	}
	return writeFile(e.Path, e.Content, e.Mode)
}

// takeBack renames the files that were written for a new member, and restores the host's original files.
func (l *Local) takeBack() error {
	for list := written(); len(list) > 0; list = list[1:] {
		if err := setAside(l.suffix(), list[0]); err != nil {
			return err
		}
		if err := writeFile(writtenList, []byte(strings.Join(list[1:], "\n")), 0o600); err != nil {
			return err
		}
		if err := os.Rename(list[0]+originalSuffix, list[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
