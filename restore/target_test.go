package restore_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
)

// member has the files of a restored data directory.
var member = []string{"member", "member/snap", "member/snap/0000000000000001-0000000000000001.snap", "member/snap/db",
	"member/wal", "member/wal/0000000000000000-0000000000000000.wal"}

// makeTree creates files below root, and directories for names that end with a slash.
func makeTree(root string, names ...string) {
	for _, name := range names {
		path := filepath.Join(root, name)
		must.Do(os.MkdirAll(filepath.Dir(path), 0o700))
		if strings.HasSuffix(name, "/") {
			must.Do(os.MkdirAll(path, 0o700))
		} else {
			must.Do(os.WriteFile(path, []byte("precious"), 0o600))
		}
	}
}

func TestNothingIsOverwritten(t *testing.T) {
	tests := []struct {
		name       string
		there      []string
		walDir     string
		text, hint string
	}{
		{"a member", []string{"data/member/snap/db", "data/member/wal/0.wal"}, "",
			"data directory DIR already contains a member's data",
			"first try to start etcd with the existing data, unless that has already failed"},
		{"a member without content", []string{"data/member/"}, "",
			"data directory DIR already contains a member's data", "add --set-aside"},
		{"other files", []string{"data/lost+found/", "data/notes"}, "",
			"data directory DIR is not empty: it holds notes", "restore into a new or empty directory"},
		{"a hidden file", []string{"data/.keep"}, "",
			"data directory DIR is not empty: it holds .keep", "restore into a new or empty directory"},
		{"a WAL", []string{"data/", "wal/0.wal"}, "wal", "wal is not empty", "name a new --wal-dir"},
		{"a file where the WAL belongs", []string{"data/", "wal"}, "wal", "wal is not empty", "name a new --wal-dir"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			makeTree(root, test.there...)
			before := tree(root)
			o := options(filepath.Join(root, "data"), oneMember)
			if test.walDir != "" {
				o.WALDir = filepath.Join(root, test.walDir)
			}
			in := input(newSnapshot(t))
			in.Write = func(context.Context, io.Writer) error {
				t.Error("the snapshot was read")
				return nil
			}
			_, err := restore.Restore(t.Context(), in, o)
			text, hint := strings.ReplaceAll(test.text, "DIR", o.DataDir), strings.ReplaceAll(test.hint, "DIR", o.DataDir)
			if !errors.Is(err, fail.ErrUnsafe) || !strings.Contains(err.Error(), text) {
				t.Errorf("error %v", err)
			}
			if !strings.Contains(fail.Hint(err).Text, hint) {
				t.Errorf("hint %q", fail.Hint(err))
			}
			wantTree(t, root, before)
		})
	}
}

func TestRunningEtcd(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "data")
	makeTree(root, "data/member/snap/")
	db := must.Get(bolt.Open(filepath.Join(dir, "member", "snap", "db"), 0o600, nil))
	before := tree(root)
	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), options(dir, oneMember))
	if !errors.Is(err, fail.ErrUnsafe) || err.Error() != "data directory "+dir+" is in use by a running etcd" {
		t.Errorf("error %v", err)
	}
	if !strings.HasPrefix(fail.Hint(err).Text, "stop that etcd") {
		t.Errorf("hint %q", fail.Hint(err))
	}
	wantTree(t, root, before)

	db.Close()
	_, err = restore.Restore(t.Context(), input(newSnapshot(t)), options(dir, oneMember))
	if err == nil || !strings.Contains(err.Error(), "already contains a member's data") {
		t.Errorf("when it has ended: error %v", err)
	}
}

// The option in the hint works.
func TestHintMakesRoomForRestore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	first := mustRestore(t, newSnapshot(t), options(dir, oneMember))
	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), options(dir, oneMember))
	if !strings.Contains(fail.Hint(err).Text, "--set-aside") {
		t.Fatalf("hint %q", fail.Hint(err))
	}
	o := options(dir, oneMember)
	o.SetAside = "old"
	second := mustRestore(t, newSnapshot(t), o)
	if first.MemberID != second.MemberID {
		t.Errorf("members %x and %x", first.MemberID, second.MemberID)
	}
	moved := filepath.Join(dir, "member.old")
	if got := names(moved); !slices.Contains(got, "snap/db") {
		t.Errorf("%s holds %q", moved, got)
	}
}

func TestDirectoriesThatAreEmptyEnough(t *testing.T) {
	tests := []struct {
		name  string
		there []string
		want  []string
	}{
		{"missing", nil, member},
		{"missing with its parents", nil, member},
		{"empty", []string{"data/"}, member},
		{"a file system of its own", []string{"data/lost+found/"}, append([]string{"lost+found"}, member...)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			root := t.TempDir()
			makeTree(root, test.there...)
			dir := filepath.Join(root, "data")
			if strings.HasSuffix(test.name, "parents") {
				dir = filepath.Join(root, "var", "lib", "etcd")
			}
			inode := inodeOf(dir)
			mustRestore(t, newSnapshot(t), options(dir, oneMember))
			if diff := cmp.Diff(test.want, names(dir)[1:]); diff != "" {
				t.Errorf("files (-want +got):\n%s", diff)
			}
			if after := inodeOf(dir); inode != 0 && after != inode {
				t.Error("the directory was replaced, which is impossible with a mount point")
			}
			for _, name := range test.want {
				want := os.FileMode(0o600)
				fi := must.Get(os.Stat(filepath.Join(dir, name)))
				if fi.IsDir() {
					want = os.ModeDir | 0o700
				}
				if fi.Mode() != want {
					t.Errorf("%s has mode %v", name, fi.Mode())
				}
			}
		})
	}
}

func inodeOf(path string) uint64 {
	fi, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return fi.Sys().(*syscall.Stat_t).Ino
}

func TestPlacesForTheWAL(t *testing.T) {
	wal := "0000000000000000-0000000000000000.wal"
	for name, test := range map[string]struct {
		there  []string
		walDir string
		want   []string
	}{
		"elsewhere, missing with its parents": {
			nil, "disk/etcd/wal", []string{"data", "disk", "disk/etcd", "disk/etcd/wal", "disk/etcd/wal/" + wal},
		},
		"elsewhere, empty":                 {[]string{"disk/wal/"}, "disk/wal", []string{"data", "disk", "disk/wal", "disk/wal/" + wal}},
		"in the data directory":            {nil, "data/wal", []string{"data", "data/wal", "data/wal/" + wal}},
		"where it is anyway":               {nil, "data/member/wal", []string{"data", "data/member/wal", "data/member/wal/" + wal}},
		"where it is anyway, with a slash": {nil, "data/member/wal/", []string{"data", "data/member/wal", "data/member/wal/" + wal}},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			makeTree(root, test.there...)
			o := options(filepath.Join(root, "data"), oneMember)
			o.WALDir = root + "/" + test.walDir
			mustRestore(t, newSnapshot(t), o)
			want := append([]string{".", "data/member", "data/member/snap", "data/member/snap/0000000000000001-0000000000000001.snap",
				"data/member/snap/db"}, test.want...)
			slices.Sort(want)
			got := names(root)
			slices.Sort(got)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("files (-want +got):\n%s", diff)
			}
		})
	}
}

// A killed restore leaves its files. The next one removes them, but not those of a running restore.
func TestLeftoversAreRemoved(t *testing.T) {
	root := t.TempDir()
	makeTree(root, "data/.etcdha-restore-DEAD/member/snap/db", "data/.etcdha-restore-LIVING/member/snap/db",
		"disk/.etcdha-restore-DEADWAL/wal/0.wal", "disk/.etcdha-restore-LIVINGWAL/wal/0.wal", "disk/other/file")
	for _, living := range []string{"data/.etcdha-restore-LIVING", "disk/.etcdha-restore-LIVINGWAL"} {
		f := must.Get(os.Open(filepath.Join(root, living)))
		defer f.Close()
		must.Do(unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB))
	}

	o := options(filepath.Join(root, "data"), oneMember)
	o.WALDir = filepath.Join(root, "disk", "wal")
	mustRestore(t, newSnapshot(t), o)

	left := strings.Join(names(root), "\n")
	if strings.Contains(left, "DEAD") {
		t.Errorf("left over:\n%s", left)
	}
	for _, file := range []string{
		"data/.etcdha-restore-LIVING/member/snap/db", "disk/.etcdha-restore-LIVINGWAL/wal/0.wal", "disk/other/file",
	} {
		if data, err := os.ReadFile(filepath.Join(root, file)); err != nil || !bytes.Equal(data, []byte("precious")) {
			t.Errorf("%s: %q, %v", file, data, err)
		}
	}
}

// Of two restores into the same directory, one succeeds, and the other leaves nothing.
func TestTwoRestoresAtOnce(t *testing.T) {
	root := t.TempDir()
	snap := newSnapshot(t)
	o := options(filepath.Join(root, "data"), oneMember)
	o.WALDir = filepath.Join(root, "data", "wal")
	outer := input(snap)
	outer.Write = func(ctx context.Context, w io.Writer) error {
		mustRestore(t, snap, o) // runs completely during the other one
		return input(snap).Write(ctx, w)
	}

	_, err := restore.Restore(t.Context(), outer, o)
	if err == nil || !strings.Contains(err.Error(), "move the WAL to ") {
		t.Errorf("error %v", err)
	}

	want := append([]string{".", "data", "data/wal", "data/wal/0000000000000000-0000000000000000.wal"},
		"data/member", "data/member/snap", "data/member/snap/0000000000000001-0000000000000001.snap", "data/member/snap/db")
	slices.Sort(want)
	if diff := cmp.Diff(want, names(root)); diff != "" {
		t.Errorf("files that are left (-want +got):\n%s", diff)
	}
}

// A directory behind a link to a missing disk cannot be created, and the error names it.
func TestMissingDiskIsNamed(t *testing.T) {
	root := t.TempDir()
	link := filepath.Join(root, "disk")
	must.Do(os.Symlink(filepath.Join(root, "not-mounted", "etcd"), link))
	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), options(filepath.Join(link, "data"), oneMember))
	expect.Contains(t, err, "directory "+link+" does not exist and cannot be created")
	expect.Contains(t, fail.Hint(err), "create the directory")
}
