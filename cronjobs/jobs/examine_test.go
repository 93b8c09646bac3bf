package jobs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// A sample has the newest backup, and those that were not read for longest, so that every backup is read
// within some days.
func TestSamplesTakeTurns(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	ids := w.save(4)
	looked := func() (at []int) {
		for _, id := range ids {
			at = append(at, len(w.reports("local", id)))
		}
		return at
	}

	summary := w.mustDo(jobname.VerifySample, w.slot())
	if got := looked(); !reflect.DeepEqual(got, []int{1, 1, 0, 1}) || !strings.HasPrefix(summary, "local: 3 of 4 backups, ") {
		t.Errorf("first sample: %v, %q", got, summary)
	}

	slot := w.slot()
	w.mustDo(jobname.VerifySample, slot)
	if got := looked(); !reflect.DeepEqual(got, []int{2, 1, 1, 2}) {
		t.Errorf("second sample: %v", got)
	}

	summary = w.mustDo(jobname.VerifySample, slot) // another attempt for the same slot has nothing to do
	if want := "local: nothing left to verify: 3 of 4 backups had already been checked after " +
		slot.UTC().Format(time.RFC3339) + ", the scheduled time of this run"; summary != want {
		t.Errorf("second attempt: %q, want %q", summary, want)
	}
	if got := looked(); !reflect.DeepEqual(got, []int{2, 1, 1, 2}) {
		t.Errorf("second attempt: %v", got)
	}

	for _, b := range w.backups("local")[1:3] {
		r, err := w.openStore("local").LatestReport(t.Context(), b, snapshot.ReportVerification)
		if err != nil {
			t.Fatalf("%s: read report: %v", b.ID, err)
		}
		expect.Equal(t, b.ID+": passed", r.Passed, true)
		if len(r.Checks) != 1 {
			t.Fatalf("%s: got %d checks, want 1: %+v", b.ID, len(r.Checks), r.Checks)
		}
		expect.Equal(t, b.ID+": check", r.Checks[0].Name, snapshot.RungStored)
		expect.Equal(t, b.ID+": version", r.Etcdha, "test")
	}
}

// A damaged backup is named in the error, does not prevent the verification of the others, and is named again
// by the next run.
func TestVerifyContinuesAfterDamage(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	ids := w.save(3)
	w.flip(w.file("local", ids[0], "db.zst"))
	w.flip(w.file("local", ids[1], "manifest.json"))

	slot := w.slot()
	for range 2 {
		_, err := w.do(jobname.Verify, slot)
		if !errors.Is(err, fail.ErrVerification) || kindOf(err) == "store" {
			t.Fatalf("error %v", err)
		}
		for _, want := range []string{"store local: backup " + ids[1] + ": manifest: damaged", "backup " + ids[0] + ": stored bytes: "} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("the error does not contain %q: %v", want, err)
			}
		}
		if strings.Contains(err.Error(), ids[2]) || strings.Contains(err.Error(), "s3") {
			t.Errorf("the error names undamaged backups: %v", err)
		}
	}
	for store, want := range map[string][]int{"s3": {1, 1, 1}, "local": {2, 0, 1}} { // undamaged backups were not read again
		var got []int
		for _, id := range ids {
			got = append(got, len(w.reports(store, id)))
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("reports in %s: %v, want %v", store, got, want)
		}
	}
	b := w.backups("s3")[2]
	if r, err := w.openStore("s3").LatestReport(t.Context(), b, snapshot.ReportVerification); err != nil || !r.Reached(snapshot.RungRecords) {
		t.Errorf("report %+v, %v", r, err)
	}
}

// A sample finds a damaged backup while another store is unavailable. The next attempt, with both stores, names the backup again.
func TestSampleNamesDamageAgain(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	ids := w.save(3)
	w.flip(w.file("local", ids[0], "db.zst"))
	w.flip(w.file("local", ids[2], "db.zst"))
	slot := w.slot()

	away := w.dirs["s3"] + ".away"
	w.must(os.Rename(w.dirs["s3"], away))
	if _, err := w.do(jobname.VerifySample, slot); !errors.Is(err, storage.ErrUnavailable) || !errors.Is(err, fail.ErrVerification) {
		t.Errorf("first attempt: %v", err)
	}

	w.must(os.Rename(away, w.dirs["s3"]))
	for range 2 {
		_, err := w.do(jobname.VerifySample, slot)
		if !errors.Is(err, fail.ErrVerification) || errors.Is(err, storage.ErrUnavailable) {
			t.Fatalf("with both stores: %v", err)
		}
		for i, id := range ids {
			if damaged := i != 1; strings.Contains(err.Error(), "backup "+id+": stored bytes: ") != damaged {
				t.Errorf("%s, damaged=%t: %v", id, damaged, err)
			}
		}
	}
}

// A verification continues after an interruption with the backups that are left.
func TestVerifyResumes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	ids := w.save(3)
	slot := w.slot()

	ctx, cancel := context.WithCancel(t.Context())
	v := w.openStore("local")
	worker := w.worker()
	looked := 0
	e := &examination{Worker: worker, store: v, check: func(b *snapshot.Backup) (snapshot.Checks, error) {
		if looked++; looked == 2 {
			cancel()
			return nil, ctx.Err()
		}
		return worker.verifyFully(ctx, v, b)
	}}

	e.examineAll(ctx, cronjobs.Run{}, w.backups("local"))
	if e.done != 1 || looked != 2 {
		t.Fatalf("%d done of %d", e.done, looked)
	}

	if summary := w.mustDo(jobname.Verify, slot); !strings.HasPrefix(summary, "local: 2 of 3 backups, ") {
		t.Errorf("summary %q", summary)
	}
	for _, id := range ids {
		if r := w.reports("local", id); !slices.Equal(r, []string{"verification.json"}) {
			t.Errorf("reports of %s: %q", id, r)
		}
	}
}

// A backup that is pruned during its verification is not reported as damaged.
func TestBackupPrunedDuringVerificationIsNotDamaged(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	w.save(3)
	v, worker := w.openStore("local"), w.worker()
	e := &examination{Worker: worker, store: v, check: func(b *snapshot.Backup) (snapshot.Checks, error) {
		if _, err := worker.Do(t.Context(), cronjobs.Run{Job: jobname.Prune, Slot: w.slot()}); err != nil {
			t.Error(err)
		}
		return v.VerifyStored(t.Context(), b, w.now)
	}}
	e.examineAll(t.Context(), cronjobs.Run{}, w.backups("local")[:1])
	if err := e.err(); err != nil || e.done != 0 {
		t.Errorf("%d done, %v", e.done, err)
	}
}

// The newest backup of each store is restored with real etcd processes. A later attempt does not repeat that.
func TestRehearse(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, "s3", "local")
	ids := w.save(2)
	slot := w.slot()

	summary := w.mustDo(jobname.Rehearse, slot)
	for _, want := range []string{"s3: " + ids[1] + " restored and compared in ", "local: " + ids[1] + " restored and compared in "} {
		if !strings.Contains(summary, want) {
			t.Errorf("the summary %q does not contain %q", summary, want)
		}
	}

	r, err := w.openStore("s3").LatestReport(t.Context(), w.backups("s3")[1], snapshot.ReportRehearsal)
	expect.NoError(t, err)
	expect.Equal(t, "passed", r.Passed, true)
	for _, stage := range []string{"boot", "keys", snapshot.RungDigest} {
		if !r.Reached(stage) {
			t.Errorf("the rehearsal did not reach %s: %+v", stage, r)
		}
	}

	earlier := ids[1] + " was already rehearsed in an earlier attempt"
	if again := w.mustDo(jobname.Rehearse, slot); again != "s3: "+earlier+"; local: "+earlier {
		t.Errorf("again %q", again)
	}

	w.flip(w.file("local", ids[1], "db.zst"))
	_, err = w.do(jobname.Rehearse, w.slot())
	if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), "store local: backup "+ids[1]) {
		t.Errorf("damaged: %v", err)
	}
	if again := w.reports("s3", ids[1]); len(again) != 2 {
		t.Errorf("the other store was not rehearsed: %q", again)
	}
}

// Each failed rehearsal replaces the logs of the one before, so that they do not fill the spool directory.
func TestRehearsalLogsAreReplaced(t *testing.T) {
	w := newStoresWorld(t, "s3", "local")
	worker := w.worker()

	for i, store := range []string{"s3", "local", "s3"} {
		log := filepath.Join(w.spool, fmt.Sprintf("etcdha-throwaway-%d-m1.log", i))
		w.must(os.WriteFile(log, []byte(store+strconv.Itoa(i)), 0o600))
		worker.keepLogs(store, []string{log})
	}

	left, err := os.ReadDir(w.spool)
	w.must(err)
	var names []string
	for _, e := range left {
		names = append(names, e.Name())
	}
	if want := []string{"etcdha-rehearsal-production-local-m1.log", "etcdha-rehearsal-production-s3-m1.log"}; !slices.Equal(names, want) {
		t.Errorf("left %q", names)
	}
	if text, err := os.ReadFile(filepath.Join(w.spool, "etcdha-rehearsal-production-s3-m1.log")); err != nil || string(text) != "s32" {
		t.Errorf("%q, %v", text, err)
	}
}
