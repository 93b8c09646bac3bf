package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

// makeDirectories creates etcd's missing directories, and makes etcd's user their owner. etcd could not create them
// itself: its user rarely has the permission, and systemd does not even start a unit whose working directory is missing.
// Existing directories are not changed.
func (c *Control) makeDirectories(ctx context.Context, p *Program) error {
	if p.setup.HasDynamicUser() {
		return nil
	}

	for _, dir := range p.setup.Directories() {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := CheckDisk(dir); err != nil {
			return err
		}
		if err := makeDirectory(ctx, dir, p.User(ctx)); err != nil {
			return fmt.Errorf("create %s: %w", dir, err)
		}
		c.Did("created the directory " + dir)
	}
	return nil
}

// makeDirectory creates a directory that only the given user can enter.
func makeDirectory(ctx context.Context, dir, user string) error {
	if err := atomicfile.MakeParents(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	if err := chown(ctx, user, dir); err != nil {
		// Remove the directory, or the next attempt would skip it and leave it owned by root.
		return errors.Join(err, os.Remove(dir))
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// systemDirectories lists shared directories that etcd's user must never own, although they are empty on many hosts.
var systemDirectories = []string{"/home", "/media", "/mnt", "/opt", "/srv", "/var/local", "/var/opt"}

var wordEtcd = regexp.MustCompile(`(^|[^a-z])etcd($|[^a-z])`)

// IsNamedAfterEtcd reports whether a path has the word "etcd", as /opt/etcd/ssl and /etc/etcd3.env do.
func IsNamedAfterEtcd(name string) bool { return wordEtcd.MatchString(name) }

// IsOfEtcd reports whether an existing directory or log file is used by etcd alone. Only then may etcdha change its owner and
// mode. A path qualifies if it has the word "etcd" in it, or if it is a directory that holds only etcd's data or WAL.
func IsOfEtcd(setup *etcdflags.Setup, name string) bool {
	target, err := filepath.EvalSymlinks(name)
	if err != nil || slices.Contains(systemDirectories, target) {
		return false
	}

	holdsOnly := func(dir string) bool { return filepath.Dir(dir) == name && isAloneInParent(dir) }
	// If the WAL directory is unknown, the result depends only on the path's name and on the data directory.
	wal, _ := setup.WALDir()
	return IsNamedAfterEtcd(target) || holdsOnly(filepath.Join(setup.DataDir(), "member")) || holdsOnly(filepath.Clean(wal))
}

// DisksToTakeOver returns the existing directories whose owner must change from root to etcd's user before a new member
// starts. There are at most two:
//   - The data directory. If it is on a new disk, root owns it.
//   - The parent of the WAL directory. etcd needs write access there, because it creates the WAL directory under a
//     temporary name and then renames it. The parent is left out of the result if it also holds unrelated files.
func DisksToTakeOver(setup *etcdflags.Setup, user string) []string {
	if IsRoot(user) || setup.HasDynamicUser() || setup.DataDir() == "" {
		return nil
	}

	dirs := []string{filepath.Clean(setup.DataDir())}
	wal, _ := setup.WALDir() // if the WAL directory is unknown, wal is "" and its parent keeps its owner
	if wal != "" && isAloneInParent(filepath.Clean(wal)) {
		dirs = append(dirs, filepath.Dir(filepath.Clean(wal)))
	}
	return slices.DeleteFunc(slices.Compact(dirs), func(dir string) bool { return !belongsToRoot(dir) || !IsOfEtcd(setup, dir) })
}

// prepareDirectories makes sure that the etcd of a new member can write its data.
func (s *Service) prepareDirectories(ctx context.Context) error {
	p := s.program()
	if s.Setup.Path == "" {
		return nil
	}

	user := p.User(ctx)
	for _, dir := range DisksToTakeOver(s.Setup, user) {
		if err := chown(ctx, user, dir); err != nil {
			return err
		}
		s.Did(dir + " now belongs to the user " + user)
	}
	return s.makeDirectories(ctx, p)
}

// isAloneInParent reports whether the parent of dir holds nothing unrelated to dir. The allowed entries are dir itself, old
// copies of dir that were renamed to dir.SUFFIX, and lost+found.
func isAloneInParent(dir string) bool {
	name := filepath.Base(dir)
	isOther := func(e fs.DirEntry) bool {
		return e.Name() != name && !strings.HasPrefix(e.Name(), name+".") && e.Name() != "lost+found"
	}

	entries, err := os.ReadDir(filepath.Dir(dir))
	return err == nil && !slices.ContainsFunc(entries, isOther)
}

func belongsToRoot(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Sys().(*syscall.Stat_t).Uid == 0
}

// IsRoot reports whether a result of [Program.User] stands for root.
func IsRoot(user string) bool { return slices.Contains([]string{"", "root", "0"}, user) }

// chown changes a directory's owner from root to user. It runs the chown program, which also knows users from LDAP and
// similar services.
func chown(ctx context.Context, user, dir string) error {
	if IsRoot(user) {
		return nil
	}

	out, err := exec.CommandContext(ctx, "chown", user, dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("chown %s %s: %w: %s", user, dir, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// hasWAL reports whether the WAL directory of an etcd has files. Without them, etcd starts as a new member.
func hasWAL(setup *etcdflags.Setup) bool {
	wal, _ := setup.WALDir()
	files, _ := os.ReadDir(cmp.Or(wal, datadir.In(setup.DataDir()).WAL)) // a missing directory counts as empty
	return len(files) > 0
}
