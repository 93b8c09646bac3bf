package provision

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// An Entry is a file or a directory of a member.
type Entry struct {
	Path                string
	Content             []byte      // nil for a directory or a log
	Mode                fs.FileMode // 0: the host has its own file, which is edited in place
	IsParent            bool        // etcd only passes through it
	IsOfUser, IsOfGroup bool        // of etcd. Another user becomes root, and another group that of etcd.
}

// entriesOf returns what exists of some paths and of the directories above them, parents first. uid is that of etcd.
func entriesOf(uid uint64, paths []string) (all []Entry) {
	for _, named := range paths {
		for name := filepath.Clean(named); name != "/"; name = filepath.Dir(name) {
			info, err := os.Stat(name)
			if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
				continue
			}
			owner := info.Sys().(*syscall.Stat_t)
			all = append(all, Entry{
				Path: name, Mode: info.Mode(), IsParent: !slices.Contains(paths, name),
				IsOfUser: uid != 0 && uint64(owner.Uid) == uid, IsOfGroup: uid != 0 && owner.Gid != 0,
			})
		}
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(a.Path, b.Path) })
	return slices.CompactFunc(all, func(a, b Entry) bool { return a.Path == b.Path })
}

// readFiles takes the files of a setup, unless a new host could not start etcd from them alone.
func (m *Model) readFiles(setup *etcdflags.Setup, uid uint64) {
	binary := setup.Binary()
	isScript := !sameContent(binary, m.Program) && etcdflags.ProgramVersion(binary) == ""
	if setup.DataDir() == "" || setup.Image == "" && isScript {
		return
	}
	isOfOneBoot := func(name string) bool { return strings.HasPrefix(name, "/run/systemd/") }
	m.Setup = Setup{Name: setup.Name, Path: setup.Path, Flags: setup.Flags, Binary: binary}
	var keys []string
	for name, file := range etcdflags.Each(m.Flags) {
		if strings.HasSuffix(name, "key-file") && filepath.IsAbs(file) {
			keys = append(keys, filepath.Clean(file))
		}
	}
	isKey := func(e Entry) bool { return slices.Contains(keys, e.Path) } // only its directories are copied
	m.Setup.Directories = slices.DeleteFunc(entriesOf(uid, append(setup.Paths(), keys...)), isKey)
	m.Setup.Files = entriesOf(uid, slices.DeleteFunc(setup.Files(), isOfOneBoot))
	for i, e := range m.Setup.Files {
		if e.Mode.IsRegular() {
			m.Setup.Files[i].Content = []byte(setup.Text(e.Path))
		}
	}
}
