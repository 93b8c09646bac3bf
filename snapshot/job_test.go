package snapshot_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

type ran struct {
	Format int    `json:"format"`
	Word   string `json:"word"`
}

// The record of a slot is written once, is found by its slot, has a valid SHA-256, and is not listed as a
// backup.
func TestJobRecords(t *testing.T) {
	store, c, _ := reported(t)
	at := func(hours int) snapshot.JobRecord {
		return snapshot.JobRecord{Job: "verify", Slot: start.UTC().Add(time.Duration(hours) * time.Hour)}
	}
	for _, hours := range []int{1, 0, 2} {
		must.Do(c.AddJobRecord(t.Context(), at(hours), ran{1, "passed"}))
	}
	must.Do(c.AddJobRecord(t.Context(), snapshot.JobRecord{Job: "verify-sample", Slot: start}, ran{1, "another job"}))
	must.Do(c.AddJobRecord(t.Context(), at(1), ran{1, "passed"})) // as after a lost answer
	if err := c.AddJobRecord(t.Context(), at(1), ran{1, "failed"}); !errors.Is(err, storage.ErrExist) {
		t.Errorf("another record for the slot: %v", err)
	}
	if all, err := c.JobRecords(t.Context(), "verify"); err != nil {
		t.Errorf("records %v, %v", all, err)
	} else if !reflect.DeepEqual(all, []snapshot.JobRecord{at(0), at(1), at(2)}) {
		t.Errorf("records (-want +got):\n%s", cmp.Diff([]snapshot.JobRecord{at(0), at(1), at(2)}, all))
	}
	var got ran
	if err := c.ReadJobRecord(t.Context(), at(1), &got); err != nil || got.Word != "passed" {
		t.Errorf("%+v, %v", got, err)
	}
	if backups, problems := list(t, c); len(backups) != 1 || len(problems) != 0 {
		t.Errorf("%d backups, %v", len(backups), problems)
	}

	const key = "prod/jobs/verify/20261121T005211Z.json"
	data := string(content(t, store, key))
	store.objects[key] = []byte(strings.Replace(data, "passed", "passes", 1))
	if err := c.ReadJobRecord(t.Context(), at(1), &got); !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), key) {
		t.Errorf("damaged: %v", err)
	}
	must.Do(c.RemoveJobRecord(t.Context(), at(1)))
	if all, err := c.JobRecords(t.Context(), "verify"); err != nil {
		t.Errorf("records %v, %v", all, err)
	} else if !reflect.DeepEqual(all, []snapshot.JobRecord{at(0), at(2)}) {
		t.Errorf("records (-want +got):\n%s", cmp.Diff([]snapshot.JobRecord{at(0), at(2)}, all))
	}
}
