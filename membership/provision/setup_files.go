package provision

import (
	"os"
	"path"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// isSharedHostFile reports whether a file exists on this host and may also be used by other programs, like /etc/environment.
func isSharedHostFile(name string) bool {
	return fileutil.Exist(name) && (!host.IsNamedAfterEtcd(name) || systemdunit.IsSharedDropIn(name))
}

// pathOf returns the path on the new host for a file that is copied from the existing member.
func (n Newcomer) pathOf(e Entry) string {
	m := n.Model.Setup
	// The unit always goes to the directory for local units, never to a directory that belongs to system packages.
	unit := path.Join(path.Dir(host.UnitFile), path.Base(m.Path))

	switch {
	case systemdunit.IsSharedDropIn(e.Path): // apply the drop-in only to etcd, not to other services
		return path.Join(unit+".d", path.Base(e.Path))
	case e.Path != m.Path:
		return e.Path
	case path.Ext(m.Path) != ".service": // kubelet must not see the manifest before the member is added
		return staticpod.Aside(m.Name)
	}
	return unit
}

// planFiles adds to p the setup's files that are missing or different on this host. The unit or manifest comes last, so that this
// file marks a complete installation.
func (n Newcomer) planFiles(setup *etcdflags.Setup, p *SetupPlan) error {
	names := slices.DeleteFunc(setup.Files(), func(name string) bool { return name == setup.Path })

	for _, name := range append(names, setup.Path) {
		if existing, err := textfile.Read(name); err == nil && string(existing) == setup.Text(name) {
			continue
		}
		if systemdunit.IsSharedDropIn(name) {
			return fail.WithHint(fail.Unsafef("%s has a setting of etcd that must change, but it applies to other services too", name),
				"remove the settings of etcd from that file")
		}

		var e Entry
		// A file is normally replaced, and the old file is renamed. A manifest is edited in place instead, because kubelet
		// would run the renamed old manifest as a second pod.
		isEditedInPlace := n.KeepsOwn || path.Dir(name) == staticpod.Dir
		if !isEditedInPlace {
			e = n.originalOf(name)
		}
		e.Path = name
		e.Content = []byte(setup.Text(name))

		if old, err := os.Stat(name); err == nil && !isEditedInPlace {
			e.narrow(old.Mode(), name == setup.ConfigFile)
			p.Replaced = append(p.Replaced, name)
		}
		p.Files = append(p.Files, e)
	}
	return nil
}

// originalOf returns the existing member's file that is copied to the given path. If there is no such file, it returns an entry
// with mode 0644.
func (n Newcomer) originalOf(name string) Entry {
	for _, e := range n.Model.Setup.Files {
		if n.pathOf(e) == name {
			return e
		}
	}
	return Entry{Mode: 0o644}
}

// restricted returns [Setup.Restricted] with the paths of this host.
func (n Newcomer) restricted() (all []Entry) {
	for _, e := range n.Model.Setup.Restricted {
		if e.Path != n.Model.Setup.Binary {
			e.Path = n.ownPath(e.Path)
		}
		all = append(all, e)
	}
	return all
}
