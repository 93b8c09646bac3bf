// Package hostfiles restores the host files of a backup, such as CAs and keys, on this host. It never replaces a file.
package hostfiles

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/textfile"
	"github.com/etcdha/etcdha/snapshot"
)

// State is the result of comparing a file of a backup with this host.
type State string

// States of a file.
const (
	Same     State = "same"
	Differs  State = "differs"
	Missing  State = "missing"
	Written  State = "written"
	Reissued State = "reissued"
)

// Options are the settings of [Restore].
type Options struct {
	// BackupID is used in a file name when the backup's version of a file is written next to the host's version.
	BackupID string

	// Apply makes Restore write the missing files. If it is false, Restore only reports them.
	Apply bool

	Log *slog.Logger

	// Report is called for each file, with the path that the file has on this host.
	Report func(name string, state State)
}

// Restore compares the files of a backup with this host, and writes the missing files. It stops at the first error.
func Restore(ctx context.Context, files []snapshot.HostFile, o Options) error {
	p := newPlacer(o.Log, o.Apply)
	files = p.adaptConfig(ctx, files, o.BackupID)

	for _, f := range files {
		f.Data = forThisNode(f)
		state, err := p.place(f)
		// Use a new placer, which reads the installer's configuration again. That configuration is restored before the
		// files that it names, so it may have changed since p read it.
		if state == Differs {
			state, err = newPlacer(o.Log, o.Apply).reconcile(&f, files, o.BackupID)
		}
		if err != nil {
			return fmt.Errorf("restore %s: %w", f.Name, err)
		}
		o.Report(f.Name, state)
	}
	return nil
}

// A placer writes the host files of a backup to this host.
type placer struct {
	apply     bool
	log       *slog.Logger
	installer *installer.Installer // points to a zero value if this host has no known installer
}

func newPlacer(log *slog.Logger, apply bool) placer {
	return placer{apply, log, cmp.Or(etcdflags.OfHost("/").Installer, new(installer.Installer))}
}

// place compares f with the file of the same name on this host. If that file is missing and p.apply is set, place writes
// it.
func (p placer) place(f snapshot.HostFile) (state State, err error) {
	existing, err := textfile.Read(f.Name)
	switch {
	case err == nil && bytes.Equal(existing, f.Data):
		return Same, nil
	case err == nil:
		return Differs, nil
	case !errors.Is(err, fs.ErrNotExist):
		return "", err
	case !p.apply:
		return Missing, nil
	}

	if dir := filepath.Dir(f.Name); isMissing(dir) {
		if err := p.makeDirectories(dir, f); err != nil {
			return "", err
		}
		// One of the restored parent directories may be a symlink, through which f.Name now leads to an existing file. If
		// so, start over to compare f with that file.
		if !isMissing(f.Name) {
			return p.place(f)
		}
	}
	return Written, p.write(f)
}

func isMissing(name string) bool {
	_, err := os.Stat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// write creates a file atomically, with the owner, mode and modification time from the backup.
func (p placer) write(f snapshot.HostFile) error {
	o := atomicfile.Options{Mode: f.Mode, NoClobber: true}
	if os.Geteuid() == 0 {
		uid, gid := p.owner(f.Name, privateDirectory(f))
		o.Owner = &atomicfile.Owner{UID: uid, GID: gid}
	}
	if err := atomicfile.WriteFile(f.Name, f.Data, o); err != nil {
		return err
	}

	// k3s refuses to start if a file differs from its copy in etcd and is newer than that copy.
	return os.Chtimes(f.Name, time.Time{}, f.Modified)
}

// privateDirectory describes a directory that only the owner of f can access.
func privateDirectory(f snapshot.HostFile) snapshot.HostDirectory {
	return snapshot.HostDirectory{Mode: 0o700, UID: f.UID, GID: f.GID, User: f.User, Group: f.Group}
}

// makeDirectories creates dir and its missing parents, with the owners, modes and symlinks that were saved with f.
func (p placer) makeDirectories(dir string, f snapshot.HostFile) error {
	if !isMissing(dir) {
		return nil
	}
	if err := p.makeDirectories(filepath.Dir(dir), f); err != nil {
		return err
	}

	d, isSaved := f.Directories[dir]
	if !isSaved {
		d = privateDirectory(f)
	}
	if d.Link == "" {
		return p.makeDirectory(dir, d)
	}

	// The directory was a symlink. Create its target first.
	if err := p.makeDirectory(filepath.Join(filepath.Dir(dir), d.Link), d); err != nil || !isMissing(dir) {
		return err
	}
	return os.Symlink(d.Link, dir)
}

func (p placer) makeDirectory(dir string, d snapshot.HostDirectory) error {
	if !isMissing(dir) {
		return nil
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	if os.Geteuid() != 0 {
		// Only root can restore the owner and group. The directory therefore belongs to the current user, so give write
		// access to that user alone.
		return os.Chmod(dir, fs.FileMode(d.Mode)&0o755|0o700)
	}

	uid, gid := p.owner(dir, d)
	if err := os.Chown(dir, uid, gid); err != nil {
		return err
	}
	return os.NewSyscallError("chmod "+dir, syscall.Chmod(dir, d.Mode))
}

// owner returns the user ID and group ID that the owner of d has on this host. An unknown user or group is replaced by
// root, because the old ID may belong to somebody else on this host.
func (p placer) owner(name string, d snapshot.HostDirectory) (uid, gid int) {
	uid, hasUser := userID(d.User, d.UID)
	gid, hasGroup := groupID(d.Group, d.GID)
	if !hasUser || !hasGroup {
		owner := cmp.Or(d.User, strconv.Itoa(uid)) + ":" + cmp.Or(d.Group, strconv.Itoa(gid))
		p.log.Warn("the file's user or group does not exist on this host, so root is used instead: "+
			"create the user or group, then run the chown command shown here",
			"command", advice.Commandf("chown %s %s", text.Quote(owner), text.Quote(name)))
	}
	return uid, gid
}

func userID(name string, old int) (id int, ok bool) {
	if name == "" || old == 0 {
		return old, true
	}
	u, err := user.Lookup(name)
	if err == nil {
		id, err = strconv.Atoi(u.Uid)
	}
	return id, err == nil
}

func groupID(name string, old int) (id int, ok bool) {
	if name == "" || old == 0 {
		return old, true
	}
	g, err := user.LookupGroup(name)
	if err == nil {
		id, err = strconv.Atoi(g.Gid)
	}
	return id, err == nil
}
