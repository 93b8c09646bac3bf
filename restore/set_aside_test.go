package restore_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// oldFiles returns the paths of the files that makeTree has created below root.
func oldFiles(root string) []string {
	return slices.DeleteFunc(names(root), func(name string) bool {
		fi := must.Get(os.Stat(filepath.Join(root, name)))
		return fi.IsDir() || fi.Size() != int64(len("precious"))
	})
}

// runEtcd locks the db of a data directory until the test ends, as a running etcd does.
func runEtcd(t *testing.T, dataDir string) {
	makeTree(dataDir, "member/snap/")
	db := must.Get(bolt.Open(datadir.In(dataDir).DB, 0o600, &bolt.Options{NoSync: true}))
	t.Cleanup(func() { db.Close() })
}

// meanwhile returns a snapshot that calls a function while it is being restored.
func meanwhile(snap []byte, happen func()) restore.Input {
	return writes(len(snap), func(ctx context.Context, w io.Writer) error {
		happen()
		return input(snap).Write(ctx, w)
	})
}

func TestOldFilesAreKept(t *testing.T) {
	snap := newSnapshot(t)
	standby := "etcd/" + datadir.Standby + "/db"
	for _, c := range []struct {
		name, setAside string
		there, want    []string
	}{
		{"a standby", "", []string{standby}, []string{standby}},
		{"data that was set aside", "", []string{"etcd/member.1/db"}, []string{"etcd/member.1/db"}},
		{"other files", "old", []string{"etcd/notes"}, []string{"etcd/notes"}},
		{"a member and its WAL", "old", []string{"etcd/member/snap/db", "wal/0.wal"}, []string{"etcd/member.old/snap/db", "wal.old/0.wal"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			root, o := startFrom(t, c.there, "etcd", "wal")
			o.SetAside = c.setAside

			mustRestore(t, snap, o)

			expect.Equal(t, "old files", oldFiles(root), c.want)
			expect.Contains(t, names(root), "etcd/member/snap/db", "wal/0000000000000000-0000000000000000.wal")
		})
	}
}

func TestRunningEtcdIsNotSetAside(t *testing.T) {
	snap := newSnapshot(t)

	t.Run("it runs from the start", func(t *testing.T) {
		root, o := startFrom(t, []string{"etcd/a-note"}, "etcd", "")
		o.SetAside = "old"
		runEtcd(t, o.DataDir)
		before := tree(root)

		_, err := restore.Restore(t.Context(), meanwhile(snap, func() { t.Error("the snapshot was read") }), o)

		expect.ErrorIs(t, err, datadir.ErrHasMember)
		expect.Contains(t, err, "in use by a running etcd")
		wantTree(t, root, before)
	})

	t.Run("it starts during the restore", func(t *testing.T) {
		root, o := startFrom(t, []string{"etcd/"}, "etcd", "")
		o.SetAside = "old"

		_, err := restore.Restore(t.Context(), meanwhile(snap, func() { runEtcd(t, o.DataDir) }), o)

		expect.ErrorIs(t, err, fail.ErrUnsafe)
		expect.Contains(t, err, "in use by a running etcd")
		expect.Equal(t, "files", names(root), []string{".", "etcd", "etcd/member", "etcd/member/snap", "etcd/member/snap/db"})
	})
}

// The WAL is moved first. If the member cannot follow, the old member must get its WAL back.
func TestOldWALReturnsIfTheMemberCannotBePlaced(t *testing.T) {
	snap := newSnapshot(t)
	for name, there := range map[string][]string{
		"the name for the old member is taken": {"etcd/member/snap/db", "etcd/member.old/snap/db", "wal/0.wal"},
		"the member is a file":                 {"etcd/member", "wal/0.wal"},
	} {
		t.Run(name, func(t *testing.T) {
			root, o := startFrom(t, there, "etcd", "wal")
			o.SetAside = "old"
			before := tree(root)

			_, err := restore.Restore(t.Context(), input(snap), o)

			expect.Contains(t, err, "place member: ")
			wantTree(t, root, before)
		})
	}
}

func TestRefusedVersionLeavesTheOldMember(t *testing.T) {
	root, o := startFrom(t, []string{"etcd/member/snap/db"}, "etcd", "")
	o.SetAside = "old"
	o.Approve = func(*dbfile.Report) error { return errBroken }
	before := tree(root)

	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), o)

	expect.ErrorIs(t, err, errBroken)
	wantTree(t, root, before)
}

func TestFileIsNotTakenForADataDirectory(t *testing.T) {
	root, o := startFrom(t, []string{"etcd"}, "etcd", "")
	o.SetAside = "old"
	before := tree(root)

	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), o)

	expect.ErrorIs(t, err, syscall.ENOTDIR)
	expect.Omits(t, err, "prepare")
	wantTree(t, root, before)
}
