package provision

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// writtenList is a file that lists the files written for a new member, one path per line. A rollback sets those files aside.
	writtenList = "/var/lib/etcdha-new-member"

	// originalSuffix is appended to the name of an existing file that a new member's file replaces.
	originalSuffix = ".before-etcdha"
)

func writtenFiles() []string {
	list, _ := textfile.Read(writtenList) // the file is usually missing
	return strings.FieldsFunc(string(list), func(r rune) bool { return r == '\n' })
}

// create creates the entries, and sets their owners and modes. It passes suffix to [Entry.replace].
func (m Member) create(ctx context.Context, entries []Entry, suffix string) error {
	for _, e := range entries {
		if err := e.create(suffix); err != nil {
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

func (e Entry) create(suffix string) error {
	switch {
	case e.Mode == 0:
		return e.editInPlace(suffix)
	case e.Content != nil:
		return e.replace(suffix)
	case fileutil.Exist(e.Path):
		return os.Chmod(e.Path, e.Mode)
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

// editInPlace replaces the content of a file, and preserves its owner and mode. It saves the old content in a copy that
// only root can read.
func (e Entry) editInPlace(suffix string) error {
	old, err := textfile.Read(e.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return host.WriteFile(e.Path, string(e.Content))
	}
	if err != nil {
		return err
	}

	original := e.Path + originalSuffix
	// Save the copy of a manifest outside kubelet's manifest directory. Inside it, kubelet would run the copy as a pod.
	if dir := path.Dir(e.Path); dir == staticpod.Dir {
		original = path.Join(path.Dir(dir), path.Base(original))
	}

	if err := setAside(suffix, original); err != nil {
		return err
	}
	if err := writeFile(original, old, 0o600); err != nil {
		return err
	}
	return host.WriteFile(e.Path, string(e.Content))
}

// replace writes a file. The first time, it saves the host's original file for [Local.restoreOriginals]. If an earlier
// command has already written the file and the file's content differs from the new content, replace first renames the file
// by appending suffix.
func (e Entry) replace(suffix string) error {
	list := writtenFiles()
	existing, _ := textfile.Read(e.Path) // the file may be missing

	var err error
	switch {
	case !slices.Contains(list, e.Path):
		err = keepOriginal(e.Path, list, suffix)
	case !bytes.Equal(existing, e.Content): // someone may have edited the file since etcdha wrote it
		err = setAside(suffix, e.Path)
	}
	if err != nil {
		return err
	}
	return writeFile(e.Path, e.Content, e.Mode)
}

// keepOriginal renames an existing file by appending originalSuffix, and adds the file's name to the list of written files.
func keepOriginal(name string, list []string, suffix string) error {
	if fileutil.Exist(name) {
		if err := setAside(suffix, name+originalSuffix); err != nil {
			return err
		}
	}

	if err := setAside(originalSuffix, name); err != nil {
		return err
	}
	return writeFile(writtenList, []byte(strings.Join(append(list, name), "\n")), 0o600)
}

// restoreOriginals renames the files that were written for a new member, and restores the host's original files.
func (l *Local) restoreOriginals() error {
	for list := writtenFiles(); len(list) > 0; list = list[1:] {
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
