package provision

import (
	"os"
	"path"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/staticpod"
	"github.com/etcdha/etcdha/internal/node/systemdunit"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/membership/host"
)

// isOfHost reports whether this host has a file, and may use it for other programs too, such as /etc/environment.
func isOfHost(name string) bool {
	return exists(name) && (!host.IsNamedAfterEtcd(name) || systemdunit.IsSharedDropIn(name))
}

// pathOf returns the place of a file of the model on the new host.
func (n Newcomer) pathOf(e Entry) string {
	m := n.Model.Setup
	unit := path.Join(path.Dir(host.UnitFile), path.Base(m.Path)) // only a package may write to its directories

	switch {
	case systemdunit.IsSharedDropIn(e.Path): // etcd may need its settings, but no other service may get them
		return path.Join(unit+".d", path.Base(e.Path))
	case e.Path != m.Path:
		return e.Path
	case path.Ext(m.Path) != ".service": // kubelet must not see it before the member is added
		return staticpod.Aside(m.Name)
	}
	return unit
}

// planFiles adds the files of a setup that are not on this host yet. The unit or manifest is last, so that a host with one is complete.
func (n Newcomer) planFiles(setup *etcdflags.Setup, p *SetupPlan) error {
	names := slices.DeleteFunc(setup.Files(), func(name string) bool { return name == setup.Path })

	for _, name := range append(names, setup.Path) {
		if there, err := textfile.Read(name); err == nil && string(there) == setup.Text(name) {
			continue
		}
		if systemdunit.IsSharedDropIn(name) {
			return fail.WithHint(fail.Unsafef("%s has a setting of etcd that must change, but it applies to other services too", name),
				"remove the settings of etcd from that file")
		}

		var e Entry
		isEditedInPlace := n.KeepsOwn || path.Dir(name) == staticpod.Dir // kubelet would also run a file that is set aside there
		if !isEditedInPlace {
			e = n.originalOf(name)
		}
		e.Path, e.Content = name, []byte(setup.Text(name))

		if old, err := os.Stat(name); err == nil && !isEditedInPlace {
			e.narrow(old.Mode(), name == setup.ConfigFile)
			p.Replaced = append(p.Replaced, name)
		}
		p.Files = append(p.Files, e)
	}
	return nil
}

// originalOf returns the file of the model that belongs at a path of this host, or else an entry with the usual mode.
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
