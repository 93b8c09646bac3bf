package status_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/statustest"
)

// oneSlot is a schedule with a single time.
type oneSlot time.Time

func (s oneSlot) Between(a, b time.Time, _ int) int {
	if time.Time(s).After(a) && time.Time(s).Before(b) {
		return 1
	}
	return 0
}

// The newest backup is 21 minutes old, and a later run has left no trace.
func TestAScheduledBackupThatHasNotArrived(t *testing.T) {
	for name, test := range map[string]struct {
		ago, jitter, takes time.Duration
		isNew, isMissing   bool
		running            time.Time
	}{
		"it was due long ago":        {ago: 20 * time.Minute, isMissing: true},
		"the schedule is new":        {ago: 20 * time.Minute, isNew: true},
		"it still runs":              {ago: 20 * time.Minute, running: statustest.Now.Add(-20 * time.Minute)},
		"it may still start":         {ago: 10 * time.Minute},
		"its jitter delays it":       {ago: 20 * time.Minute, jitter: 10 * time.Minute},
		"backups take long":          {ago: 20 * time.Minute, takes: 5 * time.Minute},
		"the newest backup followed": {ago: 30 * time.Minute},
	} {
		c := statustest.Healthy("production")
		job := c.Job(jobname.Snapshot)
		job.Slots, job.Jitter = oneSlot(statustest.Now.Add(-test.ago)), test.jitter
		job.HasNewSchedule, job.Running = test.isNew, test.running
		c.Newest().Finished = c.Newest().Started.Add(test.takes)

		v := status.Judge(c, statustest.Now)
		expect.Equal(t, name+": is missing", strings.HasPrefix(v.Headline, "the last scheduled backup has not arrived"), test.isMissing)
		expect.Equal(t, name+": is safe", v.Level == status.Safe, !test.isMissing)
	}
}
