package hostservice

import (
	"errors"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

const lineageDir = "default/cdf818194e3a8c32-0a1b2c3d"

// storeOfRoot makes the working directory a store with one backup. The user of the test stands for root.
func storeOfRoot(t *testing.T) takeover {
	t.Chdir(t.TempDir())
	expect.NoError(t, os.Chmod(".", 0o755))
	write(t, lineageDir+"/snapshots/1/db", "")

	store, err := os.OpenRoot(".")
	expect.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return takeover{store: store, rootUID: os.Geteuid(), uid: -1, gid: -1}
}

func TestTakeoverChangesEachDirectoryAfterItsContent(t *testing.T) {
	over := storeOfRoot(t)
	for _, name := range []string{"default/jobs/1", "storage-check/1", "lost+found/1", "default/Thumbs.db"} {
		write(t, name, "")
	}

	names, err := over.plan()
	expect.NoError(t, err)
	expect.Equal(t, "names", names, []string{
		"storage-check/1", "storage-check", "default/jobs/1", "default/jobs",
		lineageDir + "/snapshots/1/db", lineageDir + "/snapshots/1", lineageDir + "/snapshots", lineageDir, "default", ".",
	})
}

func TestTakeoverRefusesWhatRootDidNotSave(t *testing.T) {
	for want, add := range map[string]func() error{
		"dpkg.status.0 is not part": func() error { return os.WriteFile("dpkg.status.0", nil, 0o600) },
		"jenkins is not part":       func() error { return os.MkdirAll("jenkins/jobs", 0o700) },
		"default/notes is not part": func() error { return os.WriteFile("default/notes", nil, 0o600) },
		"log is a link":             func() error { return os.Symlink("snapshots", lineageDir+"/log") },
		"snapshots is writable":     func() error { return os.Chmod(lineageDir+"/snapshots", 0o770) },
	} {
		t.Run(want, func(t *testing.T) {
			over := storeOfRoot(t)
			expect.NoError(t, add())

			_, err := over.run()
			expect.Contains(t, err, want)
			expect.Equal(t, "is refused as unsafe", errors.Is(err, fail.ErrUnsafe), true)
		})
	}
}

func TestTakeoverLeavesASharedDirectoryAlone(t *testing.T) {
	over := storeOfRoot(t)
	expect.NoError(t, os.Chmod(".", 0o770))

	changed, err := over.run()
	expect.NoError(t, err)
	expect.Equal(t, "changed", changed, false)
}

func TestInterruptedTakeoverCanBeRepeated(t *testing.T) {
	need.Root(t, "test")
	over := storeOfRoot(t)
	over.uid, over.gid = 4242, 4242
	write(t, "default/jobs/1", "")
	expect.NoError(t, os.Chown("default/jobs/1", over.uid, over.gid))

	_, err := over.run()
	expect.NoError(t, err)

	for _, name := range []string{".", "default/jobs", lineageDir + "/snapshots/1/db"} {
		info, err := os.Stat(name)
		expect.NoError(t, err)
		expect.Equal(t, "owner of "+name, ownerOf(info), over.uid)
	}
}
