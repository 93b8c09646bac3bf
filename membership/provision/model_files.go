package provision

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/textfile"
)

// An Entry is a file or a directory of a member.
type Entry struct {
	Path                string
	Content             []byte // nil for a directory or a log, which stay as they are if they exist
	Mode                fs.FileMode
	IsOfUser, IsOfGroup bool // of etcd; any other owner becomes root
}

// entriesOf returns what exists of some paths and of the directories above them, parents first. uid and gid are those of etcd.
func entriesOf(uid, gid uint64, paths []string) (all []Entry) {
	for _, name := range paths {
		for ; name != "/"; name = filepath.Dir(name) {
			info, err := os.Stat(name)
			if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
				continue
			}
			owner := info.Sys().(*syscall.Stat_t)
			all = append(all, Entry{
				Path: name, Mode: info.Mode(),
				IsOfUser: uid != 0 && uint64(owner.Uid) == uid, IsOfGroup: gid != 0 && uint64(owner.Gid) == gid,
			})
		}
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(a.Path, b.Path) })
	return slices.CompactFunc(all, func(a, b Entry) bool { return a.Path == b.Path })
}

// readFiles takes the files of a setup, unless a new host could not start etcd from them alone.
func (m *Model) readFiles(setup *etcdflags.Setup, uid, gid uint64) {
	binary := setup.Binary()
	isScript := !sameContent(binary, m.Program) && etcdflags.ProgramVersion(binary) == ""
	if setup.DataDir() == "" || setup.Image == "" && isScript {
		return
	}
	isOfOneBoot := func(name string) bool { return strings.HasPrefix(name, "/run/systemd/") }
	m.Setup = Setup{Name: setup.Name, Path: setup.Path, Flags: setup.Flags, Binary: binary, Directories: entriesOf(uid, gid, setup.Paths())}
	m.Setup.Files = entriesOf(uid, gid, slices.DeleteFunc(setup.Files(), isOfOneBoot))
	for i, e := range m.Setup.Files {
		if e.Mode.IsRegular() {
			m.Setup.Files[i].Content = []byte(setup.Text(e.Path))
		}
	}
}

// create makes or replaces an entry. A file with another content is set aside.
func (e Entry) create(suffix string) error {
	old, _ := textfile.Read(e.Path)
	switch {
	case exists(e.Path) && (e.Content == nil || string(old) == string(e.Content)):
		return nil
	case e.Mode.IsDir():
		if err := makeParents(e.Path); err != nil {
			return err
		}
		if err := os.Mkdir(e.Path, 0o700); err != nil {
			return err
		}
		return os.Chmod(e.Path, e.Mode)
	}
	if err := setAside(suffix, e.Path); err != nil {
		return err
	}
	return writeFile(e.Path, e.Content, e.Mode)
}

func (m Member) createEntries(ctx context.Context, entries []Entry, suffix string) error {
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
