package provision

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// planDirectories adds to p the directories and log files that must be created, and etcd's existing directories that
// need another owner or mode.
//
// A file that is copied from the existing member may hold a password that only the mode of its directory protects. If the same
// directory is open to other users on this host, the copied files get stricter modes.
func (n Newcomer) planDirectories(ctx context.Context, setup *etcdflags.Setup, p *SetupPlan) {
	var closed []string
	isExposed := func(e Entry) bool {
		return e.IsHidden && !slices.ContainsFunc(closed, func(dir string) bool { return isBelow(e.Path, dir) })
	}

	for _, e := range n.directoriesOfModel(setup, p) {
		if isExposed(e) && !e.IsParent {
			e.narrow(ownerOnly, true)
		}

		isClosed := e.Mode&othersEnter == 0
		existing, err := os.Stat(e.Path)
		switch {
		case err != nil:
			p.Directories = append(p.Directories, e)
			p.Created = append(p.Created, e.Path)
		case host.IsOfEtcd(setup, e.Path):
			n.planOwnDirectory(ctx, e, existing, p)
		default:
			isClosed = existing.Mode()&(groupEnters|othersEnter) == 0
			if n.mayLackAccess(ctx, e, existing) {
				p.Warnings = append(p.Warnings, fmt.Sprintf("%s on %s is not etcd's, so it stays as it is: make sure that the user %s can use it",
					e.Path, n.Name, n.Model.User))
			}
		}

		if isClosed {
			closed = append(closed, e.Path)
		}
	}

	for i, e := range p.Files {
		if isExposed(e) {
			p.Files[i].narrow(ownerOnly, e.Path == setup.ConfigFile)
		}
	}
}

// directoriesOfModel returns the directories and logs that the new member needs, with the paths of this host. Parents come first.
func (n Newcomer) directoriesOfModel(setup *etcdflags.Setup, p *SetupPlan) (all []Entry) {
	for _, e := range n.Model.Setup.Directories {
		// Under systemd, replace the existing member's name in the path with the new member's name. For a static pod, the
		// paths of the volumes stay as they are.
		if setup.Image == "" {
			e.Path = n.ownPath(e.Path)
		}
		all = append(all, e)
	}

	for _, e := range n.Model.Setup.Files {
		getsFile := slices.ContainsFunc(p.Files, func(file Entry) bool { return isBelow(file.Path, e.Path) })
		if getsFile || isBelow(p.Binary, e.Path) {
			all = append(all, e)
		}
	}
	return sortUnique(all)
}

// planOwnDirectory plans to give an existing etcd directory the same owners as on the host whose setup is copied. It never adds
// permissions to the mode.
func (n Newcomer) planOwnDirectory(ctx context.Context, e Entry, existing fs.FileInfo, p *SetupPlan) {
	isStricterLocally := existing.IsDir() && withinMode(e.Mode, existing.Mode()) != e.Mode
	if isStricterLocally && n.mayLackAccess(ctx, e, existing) { // give the etcd user access by making it the owner
		e.IsOfUser = true
	}
	e.Mode = withinMode(existing.Mode(), e.Mode)

	user, group := ownersOf(ctx, existing)
	getsUser := e.IsOfUser && user != n.Model.User
	getsGroup := e.IsOfGroup && group != n.Model.Group
	if getsUser || getsGroup || e.Mode != existing.Mode() {
		p.Directories = append(p.Directories, e)
		p.Changed = append(p.Changed, e.Path)
	}
}

// mayLackAccess reports whether the etcd user may lack access to a directory that already exists on this host. The entry e
// describes the same directory on the existing member's host, and so the access that etcd needs.
func (n Newcomer) mayLackAccess(ctx context.Context, e Entry, existing fs.FileInfo) bool {
	user, group := ownersOf(ctx, existing)
	if n.Model.User == "" || user == n.Model.User {
		return false
	}

	writes := e.IsOfUser && !e.IsParent
	entersAsGroup := group == n.Model.Group && existing.Mode()&groupEnters != 0
	isLockedOut := existing.IsDir() && existing.Mode()&othersEnter == 0 && !entersAsGroup
	return writes || isLockedOut
}

// listStartChanges adds to p the directories that [Start] will create or give to the etcd user.
func (p *SetupPlan) listStartChanges(setup *etcdflags.Setup) {
	p.Created = append(p.Created, slices.DeleteFunc(setup.Directories(), fileutil.Exist)...)
	p.Changed = append(p.Changed, host.DisksToTakeOver(setup, setup.User())...)
}

func isBelow(name, dir string) bool { return strings.HasPrefix(name, dir+"/") }
