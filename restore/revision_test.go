package restore_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A restored cluster continues above every revision that it has had, however often the same snapshot is restored.
func TestKubernetesBumpAbove(t *testing.T) {
	const bump = restore.KubernetesBump
	for _, test := range []struct{ revision, highest, want int64 }{
		{4000, 4000, bump},
		{4000, 9000, bump},            // a newer backup of the same cluster
		{4000, bump + 9000, 2 * bump}, // it was restored, and went on
		{4000, 2*bump + 9000, 3 * bump},
		{4000, bump/2 + 5000, 2 * bump}, // as much may have been written since
		{bump + 9000, 4000, bump},
	} {
		if got := restore.KubernetesBumpAbove(test.revision, test.highest); got != uint64(test.want) {
			t.Errorf("revision %d, highest %d: %d, expected %d", test.revision, test.highest, got, test.want)
		}
	}
}

var someDay = time.Date(2027, time.March, 1, 12, 0, 0, 0, time.UTC)

// Each restore starts above all that the clusters before it have written, although none of them knows of the others.
func TestClockBumpOutrunsEveryEarlierCluster(t *testing.T) {
	const writesPerSecond = 50_000
	random := rand.New(rand.NewPCG(1, 2))
	now := someDay
	reached := int64(5_000_000)

	for range 1000 {
		revision := 1 + random.Int64N(5_000_000)
		bump := restore.ClockBump(revision, 0, now)
		if start := revision + int64(bump); start <= reached || bump%restore.BumpStep != 0 {
			t.Fatalf("at %s: revision %d gets the bump %d, but clients have seen %d", now, revision, bump, reached)
		}

		seconds := 1 + random.Int64N(1<<random.IntN(20))
		reached = revision + int64(bump) + seconds*writesPerSecond
		now = now.Add(time.Duration(seconds) * time.Second)
	}
}

func TestClockBumpIsNeverBelowWhatIsKnown(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 1000 {
		revision, highest := random.Int64N(1<<random.IntN(50)+1), random.Int64N(1<<random.IntN(50)+1)
		now := time.Unix(random.Int64N(2_500_000_000), 0) // a host without a battery starts in 1970

		bump := restore.ClockBump(revision, highest, now)
		if least := restore.KubernetesBumpAbove(revision, highest); bump < least || bump%restore.BumpStep != 0 {
			t.Fatalf("revision %d, highest %d, at %s: got %d, want a multiple of the step from %d", revision, highest, now, bump, least)
		}
	}
}

func TestRevisionsKeepFourteenDigits(t *testing.T) {
	if bump := restore.ClockBump(1, 0, time.Date(2057, time.January, 1, 0, 0, 0, 0, time.UTC)); bump >= 1e14 {
		t.Errorf("got the bump %d, want less than 10^14", bump)
	}
}

// restores counts the restores, each of which needs a suffix of its own for the old data.
var restores atomic.Int64

// byDefault returns the options of a restore that chooses its bump.
func byDefault(dataDir, cluster string) restore.Options {
	o := options(dataDir, cluster)
	o.KeepRevision = false
	o.SetAside = fmt.Sprint(restores.Add(1))
	o.Now = func() time.Time { return someDay }
	return o
}

// serve makes the restored member in dataDir look as if its cluster had elected a leader, and had written once.
func serve(dataDir string) (revision int64) {
	db := dbtest.Open(datadir.In(dataDir).DB, mvcc.StoreConfig{})
	defer db.Close()

	db.Apply(2, 9)
	return db.Put("/written", "after the restore")
}

func TestOneMemberGetsAboveItsOldDataWhateverTheClockSays(t *testing.T) {
	for _, bump := range []uint64{0, 1000, restore.KubernetesBump} {
		dir := filepath.Join(t.TempDir(), "etcd")
		first := mustRestore(t, newSnapshot(t), byDefault(dir, oneMember))
		seen := serve(dir)

		o := byDefault(dir, oneMember)
		o.BumpRevision, o.MarkCompacted = bump, bump > 0
		o.Now = func() time.Time { return someDay.AddDate(0, -1, 0) }
		second := mustRestore(t, newSnapshot(t), o)

		if second.Revision <= seen || second.ClusterID == first.ClusterID {
			t.Errorf("with the bump %d: got %+v, after %+v has served revision %d", bump, second, first, seen)
		}
	}
}

func TestOldTokenDoesNotGiveTheOldIDs(t *testing.T) {
	snap := newSnapshot(t)
	old := mustRestore(t, snap, options(t.TempDir(), threeMembers))
	expect.Equal(t, "the token of a restore that keeps the revision", old.Token, "fresh")

	restored := mustRestore(t, snap, byDefault(t.TempDir(), threeMembers))

	if restored.ClusterID == old.ClusterID || restored.MemberID == old.MemberID {
		t.Errorf("got %+v, want other ids than %+v", restored, old)
	}
}

func TestSeveralMembersRefuseToRepeatServedData(t *testing.T) {
	for name, test := range map[string]struct {
		movedTo     string // where the old member is at the second restore, which is into "etcd"
		hostDataDir string
	}{
		"in place":            {movedTo: "etcd/member"},
		"set aside":           {movedTo: "etcd/member.20270301T120000.000Z"},
		"renamed":             {movedTo: "etcd.old/member"},
		"in etcd's directory": {movedTo: "data/member", hostDataDir: "data"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			snap := newSnapshot(t)
			first := filepath.Join(t.TempDir(), "first")
			mustRestore(t, snap, byDefault(first, threeMembers))
			seen := serve(first)
			makeTree(root, filepath.Dir(test.movedTo)+"/")
			expect.NoError(t, os.Rename(filepath.Join(first, "member"), filepath.Join(root, test.movedTo)))
			before := tree(root)

			o := byDefault(filepath.Join(root, "etcd"), threeMembers)
			if test.hostDataDir != "" {
				o.HostDataDir = filepath.Join(root, test.hostDataDir)
			}
			_, err := restore.Restore(t.Context(), input(snap), o)

			expect.ErrorIs(t, err, fail.ErrUnsafe)
			wantTree(t, root, before)

			refusal, _ := errors.AsType[*restore.RepeatError](err)
			raise(&o, refusal.Bump)
			if got := mustRestore(t, snap, o).Revision; got <= seen {
				t.Errorf("with the advised bump: got revision %d, want more than %d", got, seen)
			}
		})
	}
}

func TestDamagedDataCountsAsServed(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcd")
	snap := newSnapshot(t)
	mustRestore(t, snap, byDefault(dir, threeMembers))
	serve(dir)
	expect.NoError(t, os.Truncate(datadir.In(dir).DB, 100))

	_, err := restore.Restore(t.Context(), input(snap), byDefault(dir, threeMembers))

	refusal, ok := errors.AsType[*restore.RepeatError](err)
	if !ok {
		t.Fatalf("got %v, want a RepeatError", err)
	}
	expect.Equal(t, "the advised bump", refusal.Bump, 2*restore.KubernetesBump)
}

func TestOneMemberGetsAboveTheBackupsDespiteASmallBump(t *testing.T) {
	o := byDefault(t.TempDir(), oneMember)
	raise(&o, restore.KubernetesBump)
	o.HighestRevision = 5 * restore.KubernetesBump

	if got := mustRestore(t, newSnapshot(t), o).Revision; got <= o.HighestRevision {
		t.Errorf("got revision %d, want more than %d", got, o.HighestRevision)
	}
}

// The store has a backup of the first restore. Only a host for which that cluster is waiting takes its bump.
func TestLateHostTakesTheBumpOfItsCluster(t *testing.T) {
	snap := newSnapshot(t)
	first := mustRestore(t, snap, byDefault(t.TempDir(), threeMembers))

	for name, test := range map[string]struct {
		live restore.Live
		want int64
	}{
		"it is awaited":         {restore.Live{ClusterID: first.ClusterID, IsWaiting: true}, first.Revision},
		"it has started before": {restore.Live{ClusterID: first.ClusterID}, first.Revision + restore.KubernetesBump},
		"another cluster waits": {restore.Live{ClusterID: 1, IsWaiting: true}, first.Revision + restore.KubernetesBump},
	} {
		test.live.Revision = first.Revision + 50
		o := byDefault(t.TempDir(), threeMembers)
		o.HighestRevision = test.live.Revision
		o.FindLive = func(*dbfile.Report) *restore.Live { return &test.live }

		expect.Equal(t, "the revision if "+name, mustRestore(t, snap, o).Revision, test.want)
	}
}

func TestRestoreThatWasNotStartedCanBeRepeated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcd")
	snap := newSnapshot(t)

	first := mustRestore(t, snap, byDefault(dir, threeMembers))
	second := mustRestore(t, snap, byDefault(dir, threeMembers))

	expect.Equal(t, "the cluster id", second.ClusterID, first.ClusterID)
}

func TestAnotherClusterBesideTheDataDirectoryDoesNotCount(t *testing.T) {
	root := t.TempDir()
	events := byDefault(filepath.Join(root, "etcd-events"), "m1=https://10.0.0.1:2382")
	events.PeerURLs = []string{"https://10.0.0.1:2382"}
	mustRestore(t, newSnapshot(t), events)
	serve(events.DataDir)

	result := mustRestore(t, newSnapshot(t), byDefault(filepath.Join(root, "etcd"), threeMembers))

	expect.Equal(t, "the revision", result.Revision, 7+restore.KubernetesBump)
}

func TestKeptRevisionsNeedNewIDs(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "etcd")
	o := options(dir, threeMembers)
	o.SetAside = "old"
	mustRestore(t, newSnapshot(t), o)
	serve(dir)

	_, err := restore.Restore(t.Context(), input(newSnapshot(t)), o)
	expect.ErrorIs(t, err, fail.ErrUnsafe)

	o.RestoreID = "again"
	expect.Equal(t, "the revision", mustRestore(t, newSnapshot(t), o).Revision, 7)
}
