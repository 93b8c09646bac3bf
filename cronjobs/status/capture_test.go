package status_test

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/cronjobs/status/statustest"
)

// After a loss, the capture follows the empty cluster. A restore still has the changes from before.
func TestRestorableAfterALoss(t *testing.T) {
	c, now := statustest.Healthy("prod"), statustest.Now
	b := c.Latest(status.Listed)
	c.Lost, c.Captures = new(status.Lost), []status.Capture{{Store: "s3", Complete: now}}
	if got := c.Restorable(now); !got.Equal(b.Started) {
		t.Errorf("without changes from before: %s", got)
	}
	c.Restore = status.Restore{Store: "s3", Backup: *b, Until: now.Add(-time.Minute)}
	if got := c.Restorable(now); !got.Equal(c.Restore.Until) {
		t.Errorf("with them: %s", got)
	}
}
