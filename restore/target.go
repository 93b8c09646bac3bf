package restore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/filelock"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

const dirMode fs.FileMode = 0o700

// stagePrefix is the name prefix of a staging directory, the temporary directory in which a member is built.
const stagePrefix = ".etcdha-restore-"

// target manages the destination directories of a restore. Files are staged in temporary directories until commit.
type target struct {
	dataDir string
	walDir  string // empty if the WAL is inside the member directory
	noSync  bool
	fsync   func(*os.File) error
	suffix  string // see [Options.SetAside]

	owner           *Owner // nil if the files stay with the user of this process
	isOwnerRequired bool   // the caller has named the owner

	stage    string      // temporary directory inside dataDir
	walStage string      // temporary directory next to walDir; empty if walDir is not set
	locks    []*os.File  // locks on the temporary directories, held until the restore ends
	created  []string    // parent directories that the restore has created, outermost first
	emptyWAL fs.FileInfo // the directory that existed at walDir before the restore, or nil
}

// openTarget checks that the destination directories are empty, and creates the staging directories.
func openTarget(ctx context.Context, o Options, in Input) (*target, error) {
	t := &target{
		dataDir: o.DataDir, walDir: o.WALDir, noSync: o.NoSync, fsync: o.fsync, suffix: o.SetAside,
		owner: cmp.Or(o.Owner, defaultOwner(o)), isOwnerRequired: o.Owner != nil,
	}
	if err := t.check(in.Revision); err != nil {
		return nil, err
	}

	if uid := os.Getuid(); t.isOwnerRequired && uid != 0 && t.owner.UID != uid {
		return nil, fail.WithHint(fmt.Errorf("the restored files in %s must belong to uid %d, but only root can give files to another user",
			t.dataDir, t.owner.UID),
			"run as root, or omit --owner")
	}

	if err := t.makeDirs(); err != nil {
		t.abort()
		return nil, fmt.Errorf("prepare data directory: %w", err)
	}

	if err := diskspace.Check(ctx, t.dataDir, requiredSpace(in.Size), "choose a --data-dir with more free space"); err != nil {
		t.abort()
		return nil, err
	}

	return t, nil
}

// requiredSpace returns the disk space in bytes that a member needs. It allows for the db, which grows when it is
// opened, and for two WAL segments, because etcd creates the next segment in advance.
func requiredSpace(size int64) int64 { return size + size/16 + 2*wal.SegmentSizeBytes }

// check returns an error if the data directory or the WAL directory cannot be used, usually because it is not empty.
// revision is the snapshot's revision, or 0 if unknown.
func (t *target) check(revision int64) error {
	entries, err := os.ReadDir(t.dataDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("data directory: %w", err)
	}

	for _, e := range entries {
		switch {
		case e.Name() == "lost+found", e.Name() == datadir.Standby, strings.HasPrefix(e.Name(), stagePrefix):
		case datadir.IsMemberName(e.Name()) && e.Name() != "member": // set aside by an earlier restore
		case t.suffix != "" && (e.Name() != "member" || !datadir.InUse(datadir.In(t.dataDir).DB)):
		case e.Name() == "member":
			return fail.As(datadir.ErrHasMember, t.existingMemberError(revision))
		default:
			return fail.WithHint(fail.Unsafef("data directory %s is not empty: it holds %s", t.dataDir, e.Name()),
				"restore into a new or empty directory")
		}
	}

	if t.walDir == "" {
		return nil // the checks below would pass too, but only because "" is a path that never exists
	}
	entries, err = os.ReadDir(t.walDir)
	if inTheWay := len(entries) > 0 && t.suffix == ""; inTheWay || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fail.WithHint(fail.Unsafef("WAL directory %s is not empty", t.walDir), "name a new --wal-dir")
	}

	t.emptyWAL, _ = os.Stat(t.walDir)
	if isMountPoint(t.walDir) {
		return fail.WithHint(fail.Usagef("WAL directory %s is a mount point, which cannot be replaced atomically", t.walDir),
			"use a subdirectory: --wal-dir %s/wal", t.walDir)
	}

	return nil
}

// isMountPoint reports whether dir exists and is on another device than its parent.
func isMountPoint(dir string) bool {
	var self, parent unix.Stat_t
	return unix.Stat(dir, &self) == nil && unix.Stat(filepath.Join(dir, ".."), &parent) == nil && self.Dev != parent.Dev
}

// existingMemberError returns the error for a data directory that already contains a member. revision is the snapshot's
// revision, or 0 if unknown.
func (t *target) existingMemberError(revision int64) error {
	db := datadir.In(t.dataDir).DB
	if datadir.InUse(db) {
		return fail.WithHint(fail.Unsafef("data directory %s is in use by a running etcd", t.dataDir),
			"stop that etcd, then add --set-aside to move the existing data aside")
	}

	has := ""
	if existing := readOldData(context.Background(), filepath.Join(t.dataDir, "member")).Revision; existing > 0 {
		has = fmt.Sprintf(", at revision %d", existing)
		// Call the existing db newer only if it is moderately ahead of the snapshot. If it is very far ahead, an earlier
		// restore has raised its revision artificially, so the revision says nothing about the age of the data.
		if revision > 0 && existing > revision && existing-revision < KubernetesBump/2 {
			has += fmt.Sprintf(", which is newer than the snapshot (revision %d)", revision)
		}
	}

	return fail.WithHint(fail.Unsafef("data directory %s already contains a member's data%s", t.dataDir, has),
		"first try to start etcd with the existing data, unless that has already failed: then see docs/salvage.md. "+
			"To restore here anyway, add --set-aside to move the data aside")
}

func (t *target) makeDirs() error {
	if err := t.mkdirAll(t.dataDir); err != nil {
		return err
	}
	t.stage = stageIn(t.dataDir)
	if err := t.makeStage(t.stage); err != nil {
		return err
	}
	if err := os.MkdirAll(t.snapPath(), dirMode); err != nil {
		return err
	}

	if t.walDir == "" {
		return nil
	}
	if err := t.mkdirAll(filepath.Dir(t.walDir)); err != nil {
		return err
	}
	t.walStage = stageIn(filepath.Dir(t.walDir))
	return t.makeStage(t.walStage)
}

func stageIn(dir string) string { return filepath.Join(dir, stagePrefix+rand.Text()[:8]) }

// makeStage creates and locks a temporary directory.
func (t *target) makeStage(stage string) error {
	sweep(filepath.Dir(stage))

	if err := os.Mkdir(stage, dirMode); err != nil {
		return err
	}

	lock, err := filelock.Open(stage, os.O_RDONLY)
	if err == nil {
		t.locks = append(t.locks, lock)
	}
	return err
}

// mkdirAll creates dir and any missing parents. It records the new directories, so that a failed restore can remove them.
func (t *target) mkdirAll(dir string) error {
	if _, err := os.Stat(dir); err == nil { // check has already refused a file
		return nil
	}

	if err := t.mkdirAll(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, dirMode); err != nil {
		return fail.WithHint(fmt.Errorf("directory %s does not exist and cannot be created: %w", dir, err),
			"create the directory, or specify an existing one")
	}

	t.created = append(t.created, dir)
	return nil
}

// sweep removes the staging directories that killed restores have left in parent. It skips the directories of running
// restores, which are locked.
func sweep(parent string) {
	stages, _ := filepath.Glob(filepath.Join(parent, stagePrefix+"*"))
	for _, dir := range stages {
		if lock, err := filelock.Open(dir, os.O_RDONLY); err == nil {
			_ = os.RemoveAll(dir)
			_ = lock.Close()
		}
	}
}

func (t *target) snapPath() string { return filepath.Join(t.stage, "member", "snap") }

func (t *target) dbPath() string { return filepath.Join(t.snapPath(), "db") }

func (t *target) walPath() string {
	if t.walStage != "" {
		return filepath.Join(t.walStage, "wal")
	}
	return filepath.Join(t.stage, "member", "wal")
}

// abort removes everything that was not committed, and releases the locks.
func (t *target) abort() {
	for _, dir := range []string{t.stage, t.walStage} {
		_ = os.RemoveAll(dir) // does nothing for ""
	}

	// Remove the directories that the restore created. Ignore errors: a directory that is not empty must stay.
	for _, dir := range slices.Backward(t.created) {
		_ = os.Remove(dir)
	}
	t.created = nil

	for _, lock := range t.locks {
		_ = lock.Close()
	}
}
