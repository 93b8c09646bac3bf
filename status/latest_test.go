package status_test

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/statustest"
)

// A backup with a date in the future, from a wrong clock, does not count as the latest one. Otherwise a
// daemon that saves nothing any more would look healthy.
func TestBackupDatedInTheFutureIsNotLatest(t *testing.T) {
	now := statustest.Now
	old := status.Backup{ID: "old", Started: now.Add(-time.Hour), Rung: status.Listed}
	c := status.Cluster{Observation: status.Observation{Stores: []status.Store{{Name: "s3", Read: now, Backups: []status.Backup{
		old, {ID: "ahead", Started: now.Add(24 * time.Hour), Rung: status.Rehearsed},
	}}}}}

	if b := c.Latest(status.Listed); b == nil || b.ID != "old" {
		t.Errorf("latest is %+v", b)
	}
	if b := c.Latest(status.Rehearsed); b != nil {
		t.Errorf("proven by %+v", b)
	}

	c.Stores[0].Backups[1].Started = now.Add(status.MaxSkew) // clocks may differ this much
	if b := c.Latest(status.Listed); b.ID != "ahead" {
		t.Errorf("latest is %+v", b)
	}

	c.Stores[0].Backups[1].Started = now.Add(status.MaxSkew + time.Second)
	if b := c.Latest(status.Listed); b.ID != "old" {
		t.Errorf("latest is %+v", b)
	}
}
