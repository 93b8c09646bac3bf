package jobs

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status/jobname"
)

// A run that lasts beyond the next slot can start its backup after that slot. The backup does not count for
// that slot; a later backup does.
func TestBackupOfLongRun(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "s3")
	each, err := schedule.Parse("@every 1s", time.UTC)
	w.must(err)
	w.config.Jobs = []config.Job{{Name: jobname.Snapshot, Schedule: each}}
	w.mustDo(jobname.Snapshot, w.slot())
	b := w.backups("s3")[0]
	r := recordOf(jobname.Snapshot, each.Latest(b.Started).Add(-3*time.Second))
	r.Started, r.Finished = r.Slot, b.Finished.Add(time.Millisecond)
	if found, err := w.worker().Unrecorded(t.Context(), &r); err != nil || found != nil {
		t.Errorf("%+v, %v", found, err)
	}

	w.mustDo(jobname.Snapshot, w.slot())
	next := w.backups("s3")[1]
	last, err := w.worker().Unrecorded(t.Context(), &r)
	expect.NoError(t, err)
	if last == nil {
		t.Fatalf("got no record, want one for the backup %s", next.ID)
	}
	expect.Equal(t, "slot of the unrecorded backup", last.Slot, each.Latest(next.Started))
}
