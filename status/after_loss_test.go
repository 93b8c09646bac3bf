package status_test

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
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

// An empty cluster has left a suspicious backup, and the only backup of the restored cluster is damaged.
func TestDamageAfterARecovery(t *testing.T) {
	c := statustest.Healthy("prod")
	c.ID = "8d1e2f3a4b5c6d7e"
	for _, s := range c.Stores {
		empty, restored := &s.Backups[len(s.Backups)-2], &s.Backups[len(s.Backups)-1]
		empty.Suspicious, restored.Lineage, restored.Rung = "has 3 keys", c.ID+"-0000beef", status.Failed
		if b := s.Suspicious(); b != nil {
			t.Errorf("the user is asked to accept %s", b.ID)
		}
	}
	if got := status.Judge(c, statustest.Now).Headline; !strings.HasPrefix(got, "the newest backup is damaged") {
		t.Error(got)
	}
}
