package provision

import (
	"cmp"
	"fmt"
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
	Content             []byte      // nil for a directory or a log
	Mode                fs.FileMode // 0 means that the host's existing file is edited in place
	IsParent            bool        // a parent directory that etcd only traverses
	IsHidden            bool        // a parent directory denies access to other users
	IsOfUser, IsOfGroup bool        // owned by etcd's user or group; otherwise the copy is owned by root
}

// An account is the user of a running etcd, with all its groups.
type account struct {
	uid  uint64
	gids []string
}

// accountOf returns the account of a process: the given effective ids, plus the process's supplementary groups.
func accountOf(pid int, uid, gid uint64) account {
	status, _ := textfile.Read(fmt.Sprintf("/proc/%d/status", pid)) // the file was just read successfully
	_, rest, _ := strings.Cut(string(status), "\nGroups:")
	groups, _, _ := strings.Cut(rest, "\n")
	return account{uid: uid, gids: append(strings.Fields(groups), fmt.Sprint(gid))}
}

// entriesOf returns entries for paths and their parent directories, with parents first. It skips paths that do not exist.
func (a account) entriesOf(paths []string) (all []Entry) {
	for _, named := range paths {
		for name := filepath.Clean(named); name != "/"; name = filepath.Dir(name) {
			info, err := os.Stat(name)
			if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
				continue
			}

			owner := info.Sys().(*syscall.Stat_t)
			all = append(all, Entry{
				Path: name, Mode: info.Mode(), IsParent: !slices.Contains(paths, name),
				IsHidden:  isHidden(name),
				IsOfUser:  a.uid != 0 && uint64(owner.Uid) == a.uid,
				IsOfGroup: a.uid != 0 && owner.Gid != 0 && slices.Contains(a.gids, fmt.Sprint(owner.Gid)),
			})
		}
	}
	return sortUnique(all)
}

// sortUnique sorts entries by path, and keeps only the first entry for each path.
func sortUnique(all []Entry) []Entry {
	slices.SortStableFunc(all, func(a, b Entry) int { return cmp.Compare(a.Path, b.Path) })
	return slices.CompactFunc(all, func(a, b Entry) bool { return a.Path == b.Path })
}

// readFiles fills m.Setup with the files that start etcd. It leaves m.Setup empty if these files would not be enough on
// a new host.
func (m *Model) readFiles(setup *etcdflags.Setup, etcd account) {
	binary := setup.Binary()
	isScript := !sameContent(binary, m.Program) && etcdflags.ProgramVersion(binary) == ""
	if setup.DataDir() == "" || setup.Image == "" && isScript {
		return
	}
	if !setup.ShowsEtcd() || setup.CheckEditable() != nil { // the new host would not find the copy, or could not edit it
		return
	}

	isTransient := func(name string) bool { return strings.HasPrefix(name, "/run/systemd/") }
	m.Setup = Setup{Name: setup.Name, Path: setup.Path, Flags: setup.Flags, Binary: binary}

	isFile := func(e Entry) bool { return !e.IsParent }
	parentsOf := func(files []string) []Entry { return slices.DeleteFunc(etcd.entriesOf(files), isFile) }
	keys := m.filesOfFlags("key-file")
	certificates := m.filesOfFlags("cert-file", "ca-file", "crl-file")
	m.Setup.Directories = sortUnique(slices.Concat(etcd.entriesOf(setup.Paths()), parentsOf(keys), parentsOf(certificates)))

	var programs []string
	if filepath.IsAbs(binary) {
		programs = []string{filepath.Clean(binary)}
	}
	m.Setup.Files = append(parentsOf(programs), etcd.entriesOf(slices.DeleteFunc(setup.Files(), isTransient))...)
	for i, e := range m.Setup.Files {
		if e.Mode.IsRegular() {
			m.Setup.Files[i].Content = []byte(setup.Text(e.Path))
		}
	}

	for _, e := range etcd.entriesOf(slices.Concat(certificates, programs)) {
		if isFile(e) && e.Mode&othersRead == 0 && !slices.Contains(keys, e.Path) {
			// If neither etcd's user nor its group owns the file, etcd may be reading it through an ACL. ACLs are not
			// copied, so make etcd's user the owner of the copy.
			e.IsOfUser = e.IsOfUser || !e.IsOfGroup
			m.Setup.Restricted = append(m.Setup.Restricted, e)
		}
	}
}

// filesOfFlags returns the absolute paths in all flags whose names end in one of the suffixes.
func (m *Model) filesOfFlags(suffixes ...string) (files []string) {
	for name, file := range etcdflags.Each(m.Flags) {
		hasSuffix := slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
		if hasSuffix && filepath.IsAbs(file) {
			files = append(files, filepath.Clean(file))
		}
	}
	return files
}
