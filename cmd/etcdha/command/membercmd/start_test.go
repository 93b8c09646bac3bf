package membercmd

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// The etcd of a member has to start again in a later run, and twice in one run. Its unit has one command, with the directories that the
// user gives: its etcd cannot say them.
func TestOutHasEachMemberOnce(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2 learner stopped\nm3")
	o, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	if err != nil {
		t.Fatal(err)
	}

	out := filepath.Join(t.TempDir(), "etcd.service")
	r := newStepReporter(&memberChange{
		Call:        &cmdline.Call{Console: console.Console{Stderr: io.Discard}},
		stepOptions: new(stepOptions),
		start:       startOptions{render: membership.RenderSystemd, out: out},
		dataDir:     "/data/etcd", walDir: "/wal/etcd",
	})

	for range 2 {
		if err := r.install(o, c.ID("m2"), "m2"); err != nil {
			t.Fatal(err)
		}
	}

	unit, err := os.ReadFile(out)
	expect.NoError(t, err)
	expect.Equal(t, "number of ExecStart lines", strings.Count(string(unit), "ExecStart="), 1)
	expect.Contains(t, string(unit), "--data-dir=/data/etcd ", "--wal-dir=/wal/etcd ")
}
