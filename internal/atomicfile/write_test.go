package atomicfile_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestWriteFileSetsTheModeOfANewOrReplacedFile(t *testing.T) {
	for mode, want := range map[fs.FileMode]fs.FileMode{0: 0o600, 0o400: 0o400, 0o777: 0o777} { // a usual umask would reduce 0777
		for _, path := range []string{filepath.Join(t.TempDir(), "new"), existing(t, "old")} {
			expect.NoError(t, atomicfile.WriteFile(path, []byte("new"), atomicfile.Options{Mode: mode}))

			holds(t, path, "new")
			alone(t, path)
			expect.Equal(t, "mode", stat(t, path).Mode(), want)
		}
	}
}

func TestWriteFileWithNoClobberKeepsAnExistingFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	expect.NoError(t, atomicfile.WriteFile(path, []byte("first"), atomicfile.Options{NoClobber: true}))

	err := atomicfile.WriteFile(path, []byte("second"), atomicfile.Options{Mode: 0o644, NoClobber: true})

	expect.ErrorIs(t, err, fs.ErrExist)
	holds(t, path, "first")
	alone(t, path)
	expect.Equal(t, "mode", stat(t, path).Mode(), atomicfile.Mode)
}

// Only root can give a file away. For any other user, the old file has to stay.
func TestWriteFileSetsTheOwnerOrChangesNothing(t *testing.T) {
	path := existing(t, "old")
	other := atomicfile.Owner{UID: os.Geteuid() + 1, GID: os.Getegid() + 1}

	err := atomicfile.WriteFile(path, []byte("new"), atomicfile.Options{Owner: &other})

	alone(t, path)
	if os.Geteuid() != 0 {
		expect.ErrorIs(t, err, fs.ErrPermission)
		holds(t, path, "old")
		return
	}
	expect.NoError(t, err)
	holds(t, path, "new")
	owner := stat(t, path).Sys().(*syscall.Stat_t)
	expect.Equal(t, "owner", atomicfile.Owner{UID: int(owner.Uid), GID: int(owner.Gid)}, other)
}

func TestWriteFileKeepsTheSetuidBitWithAnOwner(t *testing.T) {
	const mode = fs.ModeSetuid | 0o755
	path := filepath.Join(t.TempDir(), "program")
	self := atomicfile.Owner{UID: os.Geteuid(), GID: os.Getegid()}

	expect.NoError(t, atomicfile.WriteFile(path, nil, atomicfile.Options{Mode: mode, Owner: &self}))

	expect.Equal(t, "mode", stat(t, path).Mode(), mode)
}

func TestWriteFileNeedsItsDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "file")
	expect.ErrorIs(t, atomicfile.WriteFile(path, nil, atomicfile.Options{}), fs.ErrNotExist)
}

func TestReplaceNameLeavesTheOldContentToOtherLinks(t *testing.T) {
	path, spare := existing(t, "old"), filepath.Join(t.TempDir(), "spare")
	expect.NoError(t, os.Chmod(path, 0o640))
	expect.NoError(t, os.Link(path, spare))

	expect.NoError(t, atomicfile.ReplaceName(path, []byte("new")))

	holds(t, path, "new")
	holds(t, spare, "old")
	expect.Equal(t, "mode", stat(t, path).Mode(), 0o640)
}

func stat(t *testing.T, path string) fs.FileInfo {
	t.Helper()
	info, err := os.Stat(path)
	expect.NoError(t, err)
	return info
}
