package capture

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// Only the second of two stores has the captured changes.
func TestEveryStoreIsRead(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	c := e2etest.NewCapture(t, e2etest.StartCluster(t, "37", 1))
	first, standby := filepath.Join(t.TempDir(), "first"), t.TempDir()
	saved := c.Put("/a", "saved")
	e2etest.MustEtcdha(t, c.WriteArgs("snapshot", "save", "--store", first)...)
	id := e2etest.BackupIDs(t, first)[0]
	c.Start("--interval=100ms")
	middle := c.PutStored("/a", "middle")
	last := c.Put("/a", "last")
	c.Stop()

	read := func(args ...string) string {
		return e2etest.MustEtcdha(t, c.ReadArgs(append(args, "--store", first)...)...)
	}
	restores := func(revision int64, what ...string) {
		t.Helper()
		out := read(append([]string{"restore", "--data-dir", t.TempDir()}, what...)...)
		e2etest.ExpectAll(t, out, fmt.Sprintf("content    revision %d,", revision))
	}
	restores(last, "now")
	restores(middle, "--rev", fmt.Sprint(middle))
	restores(middle, id, "--rev", fmt.Sprint(middle))
	e2etest.ExpectAll(t, read("snapshot", "list", "--history"), fmt.Sprint("1 to ", last), "restore rehearse now")
	c.ExpectFailure(0, []string{"restore", id, "--data-dir", t.TempDir(), "--store", first}, "the changes captured after this backup")

	// A sound store with older data does not hide damage.
	segment := c.SegmentOf(middle)
	e2etest.MustRun(t, "mv", segment, first+".segment")
	c.ExpectFailure(10, []string{"restore", "now", "--data-dir", t.TempDir(), "--store", first}, fmt.Sprint("--rev ", saved))
	e2etest.MustRun(t, "mv", first+".segment", segment)

	// A standby goes on in the log of the other store, whose segments have other numbers.
	follower := e2etest.StartEtcdha(t, c.ReadArgs("restore", "follow", "--data-dir", standby, "--store", first)...)
	standbyHas(t, standby, last)
	e2etest.MustRun(t, "mv", c.Store, c.Store+".lost")
	c.Store, first = first, c.Store
	c.Start("--interval=100ms")
	last = c.Put("/a", "in the other store")
	standbyHas(t, standby, last)
	e2etest.ExpectAll(t, follower.Log(), "switching the standby to another store")
	c.ExpectFailure(11, []string{"restore", "now", "--data-dir", t.TempDir(), "--store", first}, id, fmt.Sprint("--rev ", last))
	restores(last, id, "--rev", fmt.Sprint(last))
}
