package restore_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
)

// isStaged reports whether a path is a staging directory, or is inside one.
func isStaged(path string) bool { return strings.Contains(path, ".etcdha-restore-") }

// contentAt describes what a sync of path makes durable: the entries of a directory, or the content of a file.
func contentAt(path string) string {
	f := must.Get(os.Open(path))
	defer f.Close()

	if fi := must.Get(f.Stat()); !fi.IsDir() {
		const used = 1 << 20 // the rest of a new WAL file is preallocated
		return fmt.Sprintf("%d bytes, %x", fi.Size(), sha256.Sum256(must.Get(io.ReadAll(io.LimitReader(f, used)))))
	}

	var entries []string
	for _, name := range slices.DeleteFunc(must.Get(f.Readdirnames(0)), isStaged) {
		entries = append(entries, fmt.Sprint(name, "=", inodeOf(filepath.Join(path, name))))
	}
	slices.Sort(entries)
	return "entries: " + strings.Join(entries, " ")
}

// disk holds, by inode, the content that would survive a power cut.
type disk map[uint64]string

// diskOf returns a disk on which everything below root is durable.
func diskOf(root string) disk {
	d := make(disk)
	for _, name := range names(root) {
		d.keep(filepath.Join(root, name))
	}
	return d
}

func (d disk) keep(path string) { d[inodeOf(path)] = contentAt(path) }

// wantDurable checks that a power cut would lose nothing below root.
func (d disk) wantDurable(t *testing.T, root string) {
	t.Helper()
	for _, name := range names(root) {
		path := filepath.Join(root, name)
		expect.Equal(t, name+" after a power cut", d[inodeOf(path)], contentAt(path))
	}
}

// syncedWith returns options that sync, and that call fsync to do so.
func syncedWith(o restore.Options, fsync func(path string) error) restore.Options {
	o.NoSync = false
	return restore.WithSync(o, func(f *os.File) error { return fsync(f.Name()) })
}

func TestRestoredMemberSurvivesAPowerCut(t *testing.T) {
	snap := newSnapshot(t)
	original := options(filepath.Join(t.TempDir(), "data"), oneMember)
	mustRestore(t, snap, original)

	for name, build := range map[string]func(restore.Options) error{
		"restored": func(o restore.Options) error {
			_, err := restore.Restore(t.Context(), input(snap), o)
			return err
		},
		"copied": func(o restore.Options) error { return restore.CopyMember(t.Context(), original.DataDir, o) },
	} {
		for _, from := range startingPoints {
			t.Run(name+" into "+from.name, func(t *testing.T) {
				root, o := startFrom(t, from.there, from.dataDir, from.walDir)
				d := diskOf(root)

				expect.NoError(t, build(syncedWith(o, func(path string) error {
					d.keep(path)
					return nil
				})))

				d.wantDurable(t, root)
			})
		}
	}
}

// A power cut right after the rename must not leave a member with incomplete files in place of the old member.
func TestMemberIsDurableBeforeItIsMovedIntoPlace(t *testing.T) {
	root, o := startFrom(t, []string{"etcd/member/snap/db", "disk/wal/0.wal"}, "etcd", "disk/wal")
	o.SetAside = "old"
	beforeMove, atEnd := diskOf(root), diskOf(root)

	mustRestore(t, newSnapshot(t), syncedWith(o, func(path string) error {
		if isStaged(path) {
			beforeMove.keep(path)
		}
		atEnd.keep(path)
		return nil
	}))

	beforeMove.wantDurable(t, filepath.Join(o.DataDir, "member"))
	beforeMove.wantDurable(t, o.WALDir)
	atEnd.wantDurable(t, root)
}

// If any sync fails, the restore fails. If that happens before the member is moved into place, nothing is left.
func TestFailedSyncFailsTheRestore(t *testing.T) {
	snap := newSnapshot(t)
	for nth := 1; ; nth++ {
		root, o := startFrom(t, nil, "etcd", "disk/wal")
		before := tree(root)

		syncs, failed := 0, ""
		_, err := restore.Restore(t.Context(), input(snap), syncedWith(o, func(path string) error {
			syncs++
			if syncs != nth {
				return nil
			}
			failed = path
			return syscall.EIO
		}))

		if failed == "" { // every sync has had its turn
			expect.NoError(t, err)
			return
		}
		t.Logf("sync %d is of %s", nth, failed)
		expect.ErrorIs(t, err, syscall.EIO)
		if isStaged(failed) {
			wantTree(t, root, before)
		}
	}
}

func TestParentThatMayNotBeReadIsNotSynced(t *testing.T) {
	root, o := startFrom(t, nil, "etcd", "")

	mustRestore(t, newSnapshot(t), syncedWith(o, func(path string) error {
		if path == root {
			return syscall.EACCES
		}
		return nil
	}))
}

func TestNoSyncSkipsEverySync(t *testing.T) {
	_, o := startFrom(t, nil, "etcd", "disk/wal")
	o.NoSync = true

	mustRestore(t, newSnapshot(t), restore.WithSync(o, func(f *os.File) error {
		t.Errorf("%s was synced", f.Name())
		return nil
	}))
}
