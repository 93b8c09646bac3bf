package membership_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// Only the disk of m1 is on this host. No disk has room for a petabyte.
func TestDefragNeedsRoomForTheCopy(t *testing.T) {
	for i, s := range []struct {
		name, m1, m2 string
		isRefused    bool
	}{
		{"no room", "db=1PiB inuse=1PiB", "", true},
		{"little in use", "db=1PiB inuse=1MiB", "", false},
		{"compacted, but not committed", "nospace db=1PiB inuse=1PiB compacted=1PiB", "", false},
		{"a disk on another host", "db=1MiB inuse=1MiB", "db=1PiB inuse=1PiB", false},
	} {
		t.Run(s.name, func(t *testing.T) {
			c := membershiptest.New(t, fmt.Sprintf("m1 leader id=d15c%d %s\nm2 %s\nm3", i, s.m1, s.m2))
			dir := t.TempDir()
			if err := datadir.In(dir).CreateWAL(datadir.Owner{Member: uint64(c.ID("m1")), Cluster: observe(t, c).ClusterID}); err != nil {
				t.Fatal(err)
			}
			diskspace.AddDataDir(dir)

			_, planErr := membership.PlanDefrag(t.Context(), membership.DefragOptions{
				Client: c, Observe: lookAt(c), Progress: func(membership.DefragProgress) {},
			})
			_, err := defragment(t, c)
			if !s.isRefused {
				if err := errors.Join(planErr, err); err != nil {
					t.Fatal(err)
				}
				return
			}

			if !errors.Is(planErr, fail.ErrUnsafe) || !errors.Is(err, fail.ErrUnsafe) {
				t.Fatalf("the dry run ended with %v, and the real run with %v, want two refusals", planErr, err)
			}
			expect.Contains(t, err.Error(), "m1 cannot write the new copy of its db: no room in "+dir)
			expect.Contains(t, fail.Hint(err), "free up space", "etcdha compact")
			if changes := c.Changes(); len(changes) > 0 {
				t.Errorf("changes before the refusal: %q", changes)
			}
		})
	}
}
