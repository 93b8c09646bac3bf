package apiserver

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// foreignMode marks a file of the service's user, which only root could make.
const foreignMode = 0o750

// afterUpgrade returns the copies in both directories. An earlier release has left a copy and a record in its own.
func afterUpgrade(t *testing.T) (earlier, present copies, copied string) {
	oldEarlier, oldPresent, oldOwner := earlierCopies, presentCopies, ownerOf
	t.Cleanup(func() { earlierCopies, presentCopies, ownerOf = oldEarlier, oldPresent, oldOwner })
	earlierCopies, presentCopies = filepath.Join(t.TempDir(), "apiserver"), filepath.Join(t.TempDir(), "etcdha-apiserver")
	ownerOf = func(info fs.FileInfo) int {
		if info.Mode().Perm() == foreignMode {
			return os.Geteuid() + 1
		}
		return os.Geteuid()
	}
	earlier, present = copies{earlierCopies, "/etc/kube-apiserver.service"}, copies{presentCopies, "/etc/kube-apiserver.service"}
	copied, err := earlier.keep([]byte("old unit"), time.Unix(1e9, 0))
	expect.NoError(t, err)
	expect.NoError(t, earlier.write(record{File: earlier.file, Copy: copied}))
	return earlier, present, copied
}

func TestTheRecordOfAnEarlierReleaseIsTakenOver(t *testing.T) {
	earlier, present, copied := afterUpgrade(t)
	newer, err := present.keep([]byte("new unit"), time.Unix(2e9, 0))
	expect.NoError(t, err)
	r, _, err := present.record()
	expect.NoError(t, err)
	data, err := present.read(r.Copy)
	if names, _ := present.list(); string(data) != "old unit" || len(names) != 2 || names[0]+names[1] != newer+copied {
		t.Errorf("copy %q, %v; all: %q", data, err, names)
	}
	expect.NoError(t, os.WriteFile(earlier.owner(), []byte("name"), 0o600))
	if present.owner() != earlier.owner() {
		t.Errorf("the releases lock %s and %s", earlier.owner(), present.owner())
	}
	expect.NoError(t, present.forget())
	if _, isLeft, err := earlier.record(); isLeft || err != nil {
		t.Errorf("the agent of that release would resume it again: %v", err)
	}
}

func TestWhatTheServiceHasWrittenIsIgnored(t *testing.T) {
	for _, isDirectory := range []bool{true, false} {
		earlier, present, copied := afterUpgrade(t)
		planted := []string{earlier.journal(), filepath.Join(earlier.dir, copied)}
		if isDirectory {
			planted = []string{earlier.dir}
		}
		for _, name := range planted {
			expect.NoError(t, os.Chmod(name, foreignMode))
		}
		for _, c := range []copies{earlier, present} {
			_, isLeft, _ := c.record()
			names, _ := c.list()
			if _, err := c.read(copied); isLeft || len(names) > 0 || err == nil {
				t.Errorf("%s uses %q", c.dir, planted)
			}
		}
		if err := earlier.checkEarlier(); (err != nil) != isDirectory {
			t.Errorf("an agent of that release, with %q: %v", planted, err)
		}
	}
}
