package jobs

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

var aSlot = time.Date(2026, 11, 20, 23, 0, 0, 0, time.UTC)

func recordOf(job jobname.Name, slot time.Time) status.Record {
	return status.Record{
		Cluster: "production", Job: job, Slot: slot, Started: slot.Add(time.Second), Finished: slot.Add(time.Minute),
		Attempts: 2, Missed: 3, Error: "store s3: no answer", Kind: "store", Instance: "node-1", Etcdha: "test",
		Hint: "run etcdha daemon check there", Commands: []advice.Command{"etcdha daemon check"},
	}
}

// away makes a store unavailable until back is called.
func (w *world) away(store string) (back func()) {
	w.Helper()
	dir := w.dirs[store]
	w.must(os.Rename(dir, dir+"-away"))
	w.must(os.WriteFile(dir, nil, 0o600))
	return func() {
		w.Helper()
		w.must(os.Remove(dir))
		w.must(os.Rename(dir+"-away", dir))
	}
}

// A slot has one record, which is written to every store. A single readable store is enough to find it.
func TestRecords(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	worker := w.worker()
	if r, err := worker.Last(t.Context(), jobname.Verify); r != nil || err != nil {
		t.Errorf("without records: %+v, %v", r, err)
	}
	older, newer := recordOf(jobname.Verify, aSlot), recordOf(jobname.Verify, aSlot.Add(time.Hour))
	w.must(worker.Add(t.Context(), older))
	w.must(worker.Add(t.Context(), older)) // as after a lost answer
	back := w.away("local")
	w.must(worker.Add(t.Context(), newer))
	back()
	w.must(worker.Add(t.Context(), recordOf(jobname.Prune, aSlot.Add(2*time.Hour))))
	newer.Format = 1
	w.lastIs(worker, "the newest record", &newer)
	other := newer
	other.Instance = "node-2"
	if err := worker.Add(t.Context(), other); !errors.Is(err, cronjobs.ErrRecorded) {
		t.Errorf("another record for the slot: %v", err)
	}

	// A record that is damaged in one store is read from the other one.
	w.flip(w.file("s3", "verify", "20261120T230000Z.json"))
	w.flip(w.file("s3", "verify", "20261121T000000Z.json"))
	w.lastIs(worker, "damaged in one store", &newer)
	w.flip(w.file("local", "verify", "20261121T000000Z.json"))
	damaged, err := worker.Last(t.Context(), jobname.Verify)
	expect.NoError(t, err)
	expect.Equal(t, "slot of the damaged record", damaged.Slot, newer.Slot)
	expect.Equal(t, "damaged record passed", damaged.Passed, false)
	expect.Contains(t, damaged.Error, "damaged")
	for store := range w.dirs {
		w.must(os.Remove(w.file(store, "verify", "20261121T000000Z.json")))
	}
	intact, err := worker.Last(t.Context(), jobname.Verify)
	expect.NoError(t, err)
	expect.Equal(t, "instance of the intact record", intact.Instance, "node-1")
	expect.Equal(t, "slot of the intact record", intact.Slot, aSlot)

	w.away("s3")
	w.away("local")
	if _, err := worker.Last(t.Context(), jobname.Verify); kindOf(err) != "store" {
		t.Errorf("without stores: %v", err)
	}
	if err := worker.Add(t.Context(), newer); kindOf(err) != "store" || errors.Is(err, cronjobs.ErrRecorded) {
		t.Errorf("without stores: %v", err)
	}
}

// An instance was killed after its backup and before its record. The slots that it had missed are counted
// again: those since the last record that have no backup.
func TestMissedSlotsBeforeUnrecordedBackup(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	hourly, err := schedule.Parse("@every 1h", time.UTC)
	w.must(err)
	w.config.Jobs = []config.Job{{Name: jobname.Snapshot, Schedule: hourly}}
	w.ahead.Store(int64(time.Until(aSlot.Add(time.Minute))))
	recorded := recordOf(jobname.Snapshot, aSlot)

	for _, step := range []struct {
		hours         time.Duration // since the last record
		slot, counted int
	}{
		{1, 1, 0},
		{4, 4, 2}, // slots 2 and 3
		{6, 6, 3}, // also slot 5
	} {
		w.ahead.Store(int64(time.Until(aSlot.Add(step.hours*time.Hour + time.Minute))))
		w.save(1)
		r, err := w.worker().Unrecorded(t.Context(), &recorded)
		when := fmt.Sprintf("after %d hours", step.hours)
		if err != nil || r == nil {
			t.Fatalf("%s: got %+v and the error %v, want a record", when, r, err)
		}
		expect.Equal(t, when+": slot", r.Slot, aSlot.Add(time.Duration(step.slot)*time.Hour))
		expect.Equal(t, when+": missed slots", r.Missed, step.counted)
		expect.Equal(t, when+": instance", r.Instance, "")
	}
}

// A backup without a record, of an instance that was killed, counts as a run if every store has it.
func TestUnrecordedBackupCounts(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	hourly, err := schedule.Parse("@every 1s", time.UTC)
	w.must(err)
	w.config.Jobs = []config.Job{{Name: jobname.Snapshot, Schedule: hourly}}
	slot := w.slot()

	both := w.config.Stores
	w.config.Stores = both[:1]
	w.mustDo(jobname.Snapshot, slot)
	w.config.Stores = both
	if r, err := w.worker().Unrecorded(t.Context(), nil); r != nil || err != nil {
		t.Errorf("one store lacks it: %+v, %v", r, err)
	}

	w.mustDo(jobname.Snapshot, slot)
	b := w.backups("s3")[0]
	r, err := w.worker().Unrecorded(t.Context(), nil)
	expect.NoError(t, err)
	if r == nil {
		t.Fatalf("got no record, want one for the backup %s", b.ID)
	}
	expect.Equal(t, "slot", r.Slot, hourly.Latest(b.Started))
	expect.Equal(t, "passed", r.Passed, true)
	expect.Contains(t, r.Summary, b.ID)
	expect.Equal(t, "end", r.Finished, b.Finished)

	recorded := recordOf(jobname.Snapshot, r.Slot)
	w.must(w.worker().Add(t.Context(), recorded))
	if r, err := w.worker().Last(t.Context(), jobname.Snapshot); err != nil || r.Instance != "node-1" {
		t.Errorf("the record itself: %+v, %v", r, err)
	}
	if r, err := w.worker().Unrecorded(t.Context(), &recorded); r != nil || err != nil {
		t.Errorf("after its record: %+v, %v", r, err)
	}
}

// exactTimes lets times differ also in their locations, which [time.Time.Equal] ignores.
var exactTimes = cmp.Comparer(func(a, b time.Time) bool { return reflect.DeepEqual(a, b) })

// lastIs checks the last record of the job verify.
func (w *world) lastIs(worker *Worker, what string, want *status.Record) {
	w.Helper()
	got, err := worker.Last(w.Context(), jobname.Verify)
	if err != nil {
		w.Errorf("%s: %v", what, err)
	} else if diff := cmp.Diff(want, got, exactTimes); diff != "" {
		w.Errorf("%s (-want +got):\n%s", what, diff)
	}
}
