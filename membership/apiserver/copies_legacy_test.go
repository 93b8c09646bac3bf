package apiserver

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// foreignMode marks a file of the service's user, which only root could make.
const foreignMode = 0o750

// afterUpgrade returns the copies in both directories. An earlier release has left a copy and a record in its own.
func afterUpgrade(t *testing.T) (earlier, present copies, copied string) {
	oldEarlier, oldPresent, oldOwner := legacyCopies, currentCopies, ownerOf
	t.Cleanup(func() { legacyCopies, currentCopies, ownerOf = oldEarlier, oldPresent, oldOwner })
	legacyCopies, currentCopies = filepath.Join(t.TempDir(), "apiserver"), filepath.Join(t.TempDir(), "etcdha-apiserver")
	ownerOf = func(info fs.FileInfo) int {
		if info.Mode().Perm() == foreignMode {
			return os.Geteuid() + 1
		}
		return os.Geteuid()
	}
	earlier, present = copies{legacyCopies, "/etc/kube-apiserver.service"}, copies{currentCopies, "/etc/kube-apiserver.service"}
	copied, err := earlier.save([]byte("old unit"), time.Unix(1e9, 0))
	expect.NoError(t, err)
	expect.NoError(t, earlier.writeRecord(record{File: earlier.file, Copy: copied}))
	return earlier, present, copied
}

func TestTheRecordOfAnEarlierReleaseIsTakenOver(t *testing.T) {
	earlier, present, copied := afterUpgrade(t)
	newer, err := present.save([]byte("new unit"), time.Unix(2e9, 0))
	expect.NoError(t, err)

	r, _, err := present.readRecord()
	expect.NoError(t, err)
	data, err := present.read(r.Copy)
	if string(data) != "old unit" {
		t.Errorf("got the copy %q and the error %v, want the old unit", data, err)
	}
	names, _ := present.list()
	expect.Equal(t, "copies", names, []string{newer, copied})

	expect.NoError(t, os.WriteFile(earlier.lockPath(), []byte("name"), 0o600))
	if present.lockPath() != earlier.lockPath() {
		t.Errorf("the releases lock %s and %s", earlier.lockPath(), present.lockPath())
	}

	expect.NoError(t, present.removeRecord())
	if _, isLeft, err := earlier.readRecord(); isLeft || err != nil {
		t.Errorf("the agent of that release would resume it again: %v", err)
	}
}

func TestWhatTheServiceHasWrittenIsIgnored(t *testing.T) {
	for _, isDirectory := range []bool{true, false} {
		earlier, present, copied := afterUpgrade(t)
		planted := []string{earlier.journalPath(), filepath.Join(earlier.dir, copied)}
		if isDirectory {
			planted = []string{earlier.dir}
		}
		for _, name := range planted {
			expect.NoError(t, os.Chmod(name, foreignMode))
		}
		for _, c := range []copies{earlier, present} {
			_, isLeft, _ := c.readRecord()
			names, _ := c.list()
			_, err := c.read(copied)
			what := fmt.Sprintf("%s with the foreign files %q", c.dir, planted)
			expect.Equal(t, what+": has a record", isLeft, false)
			expect.Equal(t, what+": copies", names, nil)
			if err == nil {
				t.Errorf("%s: the copy was read, want an error", what)
			}
		}
		if err := earlier.checkLegacyOwner(); (err != nil) != isDirectory {
			t.Errorf("an agent of that release, with %q: %v", planted, err)
		}
	}
}

// The unit of an agent can write only to its own directory.
func TestAnAgentFinishesARecordThatItCannotDelete(t *testing.T) {
	earlier, present, _ := afterUpgrade(t)
	removeLegacy = func(*os.Root, string) error { return syscall.EROFS }
	t.Cleanup(func() { removeLegacy = (*os.Root).Remove })
	for i := range keptCopies {
		_, err := present.save([]byte{byte(i)}, time.Unix(2e9, 0))
		expect.NoError(t, err)
	}

	for _, change := range []string{"of the earlier release", "of this agent"} {
		if _, isLeft, err := present.readRecord(); !isLeft {
			t.Errorf("the change %s has no record: %v", change, err)
		}
		expect.NoError(t, present.removeRecord())
		expect.NoError(t, present.prune())
		if _, isLeft, err := present.readRecord(); isLeft || err != nil {
			t.Errorf("a record is left after the change %s: %v", change, err)
		}
		expect.NoError(t, present.writeRecord(record{File: present.file}))
	}

	expect.NoError(t, present.removeRecord())
	expect.NoError(t, earlier.writeRecord(record{File: earlier.file, Stage: stageRestoring}))
	if _, isLeft, err := present.readRecord(); !isLeft {
		t.Errorf("another record of the earlier release is ignored: %v", err)
	}
}

func TestADamagedRecordOfAnEarlierReleaseIsNamed(t *testing.T) {
	earlier, present, _ := afterUpgrade(t)
	expect.NoError(t, os.WriteFile(earlier.journalPath(), []byte("{"), 0o600))

	_, _, err := present.readRecord()
	expect.Contains(t, err, earlier.journalPath())
}

func TestAnUntrustedCopyIsNamed(t *testing.T) {
	for _, isDirectory := range []bool{true, false} {
		earlier, present, _ := afterUpgrade(t)
		n := newNode(t, three)
		earlier.file, present.file = n.path(), n.path()
		copied, err := earlier.save(n.file().Data(), time.Unix(1e9, 0))
		expect.NoError(t, err)

		site := &Site{Copies: present.dir}
		if _, err := site.Previous(n.file()); fail.Hint(err) != "" {
			t.Errorf("with a trusted copy: %s", fail.Hint(err))
		}

		path := filepath.Join(earlier.dir, copied)
		foreign := path
		if isDirectory {
			foreign = earlier.dir
		}
		expect.NoError(t, os.Chmod(foreign, foreignMode))

		_, rollbackErr := site.Previous(n.file())
		_, readErr := present.read(copied)
		for _, err := range []error{rollbackErr, readErr} {
			if !strings.Contains(fail.Hint(err), path) {
				t.Errorf("%v: the hint %q lacks %s", err, fail.Hint(err), path)
			}
		}
	}
}
