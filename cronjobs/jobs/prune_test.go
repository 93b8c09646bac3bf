package jobs

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// errPassive is the error of MayAct after the end of a term.
var errPassive = errors.New("another instance may be active")

// Prune removes old records, and in every store the backups that no rule keeps. It stops at once when MayAct
// returns an error.
func TestPruneAsksBeforeEachRemoval(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	ids := w.save(4)
	asked := 0
	run := cronjobs.Run{Job: jobname.Prune, Slot: w.slot(), Attempt: 1, MayAct: func() error {
		if asked++; asked > 2 { // once for the run, once for one removal
			return errPassive
		}
		return nil
	}}

	_, err := w.worker().Do(t.Context(), run)
	if !errors.Is(err, errPassive) || errors.Is(err, fail.ErrUsage) {
		t.Fatalf("error %v", err)
	}
	left := len(w.ids("s3")) + len(w.ids("local"))
	if left != 7 {
		t.Errorf("%d backups are left", left)
	}

	summary := w.mustDo(jobname.Prune, w.slot())
	if summary != "s3: 1 backup removed, 2 left; local: 2 backups removed, 2 left" {
		t.Errorf("summary %q", summary)
	}
	for _, store := range []string{"s3", "local"} {
		for _, id := range ids[:2] {
			want := `msg="a backup was removed" cluster=production store=` + store + ` id=` + id + ` reason="`
			if strings.Count(w.log.String(), want) != 1 {
				t.Errorf("the log does not contain %q exactly once:\n%s", want, &w.log)
			}
		}
		if got := w.ids(store); !reflect.DeepEqual(got, ids[2:]) {
			t.Errorf("in %s %q, want %q", store, got, ids[2:])
		}
	}
}

// Prune keeps the newest 100 records of each job, and removes the leftovers of killed processes.
func TestPruneOfRecordsAndLeftovers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.save(1)
	first := time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	for i := range 103 {
		r := status.Record{Cluster: "production", Job: jobname.VerifySample, Slot: first.Add(time.Duration(i) * time.Hour), Passed: true}
		w.must(w.worker().Add(t.Context(), r))
	}

	lineage := w.backups("local")[0].Cluster.Lineage
	old := filepath.Join(w.dirs["local"], "production", lineage, "snapshots", "20261101T000000Z-r9-0000")
	w.must(os.MkdirAll(old, 0o700))
	for _, name := range []string{
		filepath.Join(old, "db.zst"),
		filepath.Join(w.dirs["local"], "production", "jobs", "verify-sample", ".AAAAAAAAAAAAAAAAAAAAAAAAA2.tmp"),
	} {
		w.must(os.WriteFile(name, []byte("half"), 0o600))
		w.must(os.Chtimes(name, time.Now().Add(-48*time.Hour), time.Now().Add(-48*time.Hour)))
	}

	summary := w.mustDo(jobname.Prune, w.slot())
	if !strings.HasPrefix(summary, "local: 0 backups removed, 1 left, 2 leftovers removed, 3 old job records removed") {
		t.Errorf("summary %q", summary)
	}
	records, err := w.openStore("local").JobRecords(t.Context(), "verify-sample")
	expect.NoError(t, err)
	if len(records) != 100 {
		t.Fatalf("got %d records, want 100", len(records))
	}
	expect.Equal(t, "oldest slot", records[0].Slot, first.Add(3*time.Hour))
	if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the leftover: %v", err)
	}
}

func TestPruneOfTrustedSnapshotsOfAnotherTool(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Jobs = append(w.config.Jobs, config.Job{Name: jobname.VerifyForeign})
	w.save(1)
	v, first := w.openStore("local"), time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	for i := range keptRecords + 2 {
		w.must(v.AddJobRecord(t.Context(), snapshot.JobRecord{Job: trustedForeign, Slot: first.AddDate(0, 0, -i)}, trustedFile{}))
	}
	if summary := w.mustDo(jobname.Prune, w.slot()); !strings.Contains(summary, "2 old job records removed") {
		t.Errorf("summary %q", summary)
	}
}

// Prune reports the number of backups in other lineages of the cluster, and does not remove them.
func TestPruneKeepsOtherLineages(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	before := w.save(3)
	lineage := w.backups("s3")[0].Cluster.Lineage
	again := newWorld(t, 1) // the cluster was created again with the same name and stores
	again.dirs, again.config.Stores = w.dirs, w.config.Stores
	again.ahead.Store(w.ahead.Load())
	after := again.save(4)
	w.must(os.RemoveAll(filepath.Join(w.dirs["local"], "production", lineage)))

	summary := again.mustDo(jobname.Prune, again.slot())
	want := "s3: 2 backups removed, 2 left, 3 backups of the lineage " + lineage + " not touched; local: 2 backups removed, 2 left"
	if summary != want {
		t.Errorf("summary %q, want %q", summary, want)
	}
	if got, want := again.ids("s3"), slices.Concat(before, after[2:]); !reflect.DeepEqual(got, want) {
		t.Errorf("in s3 %q, want %q", got, want)
	}
	if got := again.ids("local"); !reflect.DeepEqual(got, after[2:]) {
		t.Errorf("in local %q, want %q", got, after[2:])
	}
}

// Without a rule, nothing is removed.
func TestPruneWithoutRule(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.save(2)
	w.config.Keep = retention.Policy{Location: time.UTC}

	if _, err := w.do(jobname.Prune, w.slot()); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("error %v", err)
	}

	// Nothing is removed either if the current lineage is not known.
	w.config.Keep.Last = 1
	all := w.backups("local")
	manifest := w.file("local", all[1].ID, "manifest.json")
	other := strings.Replace(manifest, all[0].Cluster.Lineage, "abc-00000000", 1)
	w.must(os.MkdirAll(filepath.Dir(other), 0o700))
	w.must(os.Rename(manifest, other))

	_, err := w.do(jobname.Prune, w.slot())
	if err == nil || fail.Hint(err).Text != "on the command line, select a lineage with --cluster NAME/LINEAGE" {
		t.Errorf("error %v, hint %q", err, fail.Hint(err))
	}
	for _, b := range all {
		w.file("local", b.ID, "db.zst") // fails unless the file exists
	}
}

// A cluster begins a new lineage. The earlier one and its changes are shown, and go when the new one is proven.
func TestPruneExpiresALineage(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.config.Capture, w.config.Keep.Lineages = []string{"local"}, 24*time.Hour
	c := w.capture(w.worker())
	c.write("local")
	c.stop()
	old := w.backups("local")[0]
	dir, away := filepath.Join(w.dirs["local"], "production", old.Cluster.Lineage), filepath.Join(t.TempDir(), "away")
	w.must(os.Rename(dir, away))
	w.advance(25 * time.Hour)
	w.save(1)
	w.must(os.Rename(away, dir))

	w.mustDo(jobname.Prune, w.slot())
	earlier := w.worker().Observe(t.Context()).Stores[0].Earlier
	if len(earlier) != 1 {
		t.Fatalf("got %d earlier lineages before the new one is proven, want 1: %+v", len(earlier), earlier)
	}
	if earlier[0].Bytes != old.Stored.Size {
		t.Fatalf("the earlier lineage has %d bytes, want %d", earlier[0].Bytes, old.Stored.Size)
	}
	if *earlier[0].Changes == 0 {
		t.Fatalf("the earlier lineage has no changes, want some: %+v", earlier[0])
	}
	w.mustDo(jobname.Verify, w.slot())
	summary := w.mustDo(jobname.Prune, w.slot())
	if want := "local: 1 backup removed, 1 left, changes of the lineage " + old.Cluster.Lineage + " removed"; summary != want {
		t.Errorf("summary %q, want %q", summary, want)
	}
	if left, _ := filepath.Glob(dir + "/*/*"); len(left) > 0 {
		t.Errorf("%q are left", left)
	}
}
