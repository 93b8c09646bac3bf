package snapshot_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
)

// The histories of backups are joined where no revision is missing between them.
func TestPeriods(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2026, 11, 20, 2, minute, 0, 0, time.UTC) }
	backup := func(lineage string, since, taken int, compacted, revision int64) snapshot.Period {
		m := snapshot.Manifest{Cluster: snapshot.ClusterRef{Lineage: lineage}, Started: at(taken), CompactRevision: compacted, Revision: revision}
		if since >= 0 {
			m.HistorySince = at(since)
		}
		return m.Period()
	}

	got := snapshot.Periods([]snapshot.Period{
		backup("a", 20, 27, 301, 400), // begins right after the end of the one before
		backup("a", 10, 17, 100, 200),
		backup("a", 14, 21, 150, 300),
		backup("a", 40, 47, 500, 600), // after a hole
		backup("a", -1, 49, 550, 650), // of an earlier version
		backup("b", -1, 5, 0, 0),      // a new cluster
	})

	want := []snapshot.Period{
		{Lineage: "b", Since: at(5), Until: at(5), First: 1, Last: 1, Backups: 1},
		{Lineage: "a", Since: at(10), Until: at(27), First: 100, Last: 400, Backups: 3},
		{Lineage: "a", Since: at(40), Until: at(49), First: 500, Last: 650, Backups: 2},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("periods (-want +got):\n%s", cmp.Diff(want, got))
	}
}

// Of the backups whose history has a moment, the first one is chosen. A moment in a hole is refused, with its neighbours.
func TestResolveMoment(t *testing.T) {
	store := newMemory()
	backup := func(at string, compacted, revision int64) *snapshot.Manifest {
		m := manifestAt(at)
		m.CompactRevision, m.Revision = compacted, revision
		return m
	}

	emergency := backup("20260101T001500Z", 1, 1000)
	emergency.Kind = snapshot.KindEmergency
	store.commit(backup("20260101T000000Z", 100, 200), backup("20260101T001000Z", 150, 300), emergency, backup("20260101T010000Z", 500, 600))
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}

	for revision, want := range map[int64]string{
		100: "20260101T000000Z",
		200: "20260101T000000Z",
		201: "20260101T001000Z",
		600: "20260101T010000Z",
	} {
		if b, err := c.ResolveRevision(t.Context(), revision, nil); err != nil || !strings.HasPrefix(b.ID, want) {
			t.Errorf("revision %d: %+v, %v", revision, b, err)
		}
	}

	for revision, want := range map[int64]string{
		99:  "the nearest available revisions: 100 (in 20260101T000000Z-r8-beef)",
		400: "the nearest available revisions: 300 (in 20260101T001000Z-r8-beef), 500 (in 20260101T010000Z-r8-beef)",
		601: "a running Kubernetes cluster keeps 5 minutes of history, and a new backup includes it. Leave the cluster running. " +
			"Run etcdha snapshot save with " +
			"the same --store and --cluster, then repeat this command. " +
			"the nearest available revisions: 600 (in 20260101T010000Z-r8-beef)",
	} {
		if _, err := c.ResolveRevision(t.Context(), revision, nil); !errors.Is(err, fail.ErrUsage) || fail.Hint(err).Text != want {
			t.Errorf("revision %d: %v, hint %q", revision, err, fail.Hint(err))
		}
	}

	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for minute, want := range map[int]string{-5: "20260101T000000Z", 0: "20260101T000000Z", 1: "20260101T001000Z", 20: "20260101T010000Z"} {
		if b, err := c.ResolveTime(t.Context(), start.Add(time.Duration(minute)*time.Minute), nil); err != nil || !strings.HasPrefix(b.ID, want) {
			t.Errorf("minute %d: %+v, %v", minute, b, err)
		}
	}
	_, err := c.ResolveTime(t.Context(), start.Add(2*time.Hour), nil)
	if !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, "20260101T010000Z") {
		t.Errorf("after the last backup: %v, hint %q", err, fail.Hint(err))
	}
}

// A log since a time names the backups that it cannot read. Those from before that time do not matter.
func TestResolveSinceNamesUnreadableBackups(t *testing.T) {
	store := newMemory()
	old, read, newest := manifestAt("20260101T000000Z"), manifestAt("20260101T010000Z"), manifestAt("20260101T020000Z")
	store.commit(old, read, newest)
	for _, m := range []*snapshot.Manifest{old, newest} {
		store.objects[keyOf(m, "manifest.json")] = []byte("damaged")
	}
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, problems, err := c.ResolveSince(t.Context(), time.Date(2026, 1, 1, 0, 30, 0, 0, time.UTC), nil)
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "backups", ids(backups), []string{read.ID})
	if len(problems) != 1 {
		t.Fatalf("got %d problems, want 1: %+v", len(problems), problems)
	}
	expect.Equal(t, "backup with a problem", problems[0].ID, newest.ID)
	expect.ErrorIs(t, problems[0].Err, fail.ErrVerification)
}
